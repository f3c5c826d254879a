"""The producer behind a topic."""
