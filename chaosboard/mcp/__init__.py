"""A server of the Model Context Protocol, through which assistants use chaosboard with the rights of a token."""

USER_AGENT = "chaosboard-mcp"  # by which the audit log knows the calls of assistants
