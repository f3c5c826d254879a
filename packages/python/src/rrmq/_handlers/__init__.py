"""What the return value or the exception of a handler means for its job."""
