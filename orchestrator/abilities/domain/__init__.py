"""Joins the pair to an Active Directory, and asks whether the membership works."""
