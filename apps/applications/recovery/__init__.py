"""The recovery report of an application: its page, its files, its shared links and its sign-off."""
