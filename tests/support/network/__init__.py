"""Network namespaces, labs and link proxies, and the scripts that run in them."""
