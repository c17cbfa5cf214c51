"""Plans and results of runs and assessments: built by hand, or recorded once."""
