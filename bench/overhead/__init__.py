"""The processor time and disk space that chaosboard itself uses."""
