import os

SECRET_KEY = "test"
INSTALLED_APPS = ["billing", "rrmq.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "CONN_MAX_AGE": None}}
RRMQ = {"URLS": os.environ["RRMQ_URL"]}
TASKS = {
    "default": {"BACKEND": "rrmq.django.tasks.Backend", "OPTIONS": {"TOPIC_PREFIX": os.environ["PREFIX"]}},
    "other": {"BACKEND": "django.tasks.backends.dummy.DummyBackend"},
}
