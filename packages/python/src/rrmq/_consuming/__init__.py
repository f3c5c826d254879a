"""Workers, which receive jobs, run their handlers and settle them."""
