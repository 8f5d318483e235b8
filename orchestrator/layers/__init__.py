"""The layers around DRBD, a folder for each subject. `profiles` lists them, `subject` says what each exports."""
