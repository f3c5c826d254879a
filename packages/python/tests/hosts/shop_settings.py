import os
import sys

SECRET_KEY = "test"
ALLOWED_HOSTS = ["localhost"]
ROOT_URLCONF = "shop_django"
INSTALLED_APPS = ["django.contrib.contenttypes", "rrmq.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres"}}
# The worker command must keep logging although this setting disables existing loggers.
LOGGING = {"version": 1, "disable_existing_loggers": "gunicorn" not in sys.modules}
RRMQ = {"URLS": os.environ["RRMQ_URL"]}
