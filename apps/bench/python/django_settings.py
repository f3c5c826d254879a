"""The settings of the Django project in `workloads.py`. Everything else has its default."""

import json
import os

_, _, _URL, _TOPIC, _ = json.loads(os.environ["BENCH_SETTINGS"])

SECRET_KEY = "bench"
INSTALLED_APPS = ["rrmq.django"]
ROOT_URLCONF = "workloads"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
RRMQ = {"URLS": _URL.split(",")}
TASKS = {"default": {"BACKEND": "rrmq.django.tasks.Backend", "QUEUES": [_TOPIC]}}
