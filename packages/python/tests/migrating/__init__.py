"""The rows of the Celery tables in the migration guide. Each side has one scenario per row."""
