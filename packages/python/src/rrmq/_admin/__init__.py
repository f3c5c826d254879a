"""The management of topics and schedules."""
