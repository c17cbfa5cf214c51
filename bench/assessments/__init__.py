"""What assessments and searches find, and how long they take."""
