"""Limits, durations, schemas and checks of arguments, which all higher layers use."""
