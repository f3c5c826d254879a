"""Collects jobs into batches, and passes each batch to one call of a handler."""
