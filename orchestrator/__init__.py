"""The shell around `states`: reads clusters over SSH, sends the steps the tables name, and writes down what it did."""

__version__ = "0.7.0.dev0"
