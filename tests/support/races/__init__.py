"""A small application with three defects that depend on timing, and their fixes."""
