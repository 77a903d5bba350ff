"""Django's test runner, which creates, clones, flushes and drops databases beside one that has data."""

import contextlib
import io
import multiprocessing
import os

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection
from django.test import TestCase, TransactionTestCase
from django.test.runner import DiscoverRunner

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    SECRET_KEY="test",
)
django.setup()

from django.contrib.auth.models import Permission, User  # noqa: E402


def use_own_database() -> None:
    with connection.cursor() as cursor:
        cursor.execute("SELECT current_database()")
        assert cursor.fetchone()[0].startswith("test_")
    assert Permission.objects.exists() and not User.objects.exists()
    User.objects.create(username="test")


class RolledBack(TestCase):  # type: ignore[misc]
    def test_first(self) -> None:
        use_own_database()

    def test_second(self) -> None:
        use_own_database()


class Flushed(TransactionTestCase):  # type: ignore[misc]
    def test_first(self) -> None:
        use_own_database()

    def test_second(self) -> None:
        use_own_database()


def main() -> None:
    # The workers then have the settings, which are in no module of their own.
    multiprocessing.set_start_method("fork")
    call_command("migrate", verbosity=0)
    User.objects.create(username="production")
    for parallel in [0, 2]:
        connection.close()
        # The report has times, which differ between the servers.
        with contextlib.redirect_stderr(io.StringIO()) as report:
            failures = DiscoverRunner(parallel=parallel, interactive=False).run_tests([__name__])
        assert failures == 0, report.getvalue()
    with connection.cursor() as cursor:
        cursor.execute("SELECT datname FROM pg_database ORDER BY 1")
        print(cursor.fetchall(), [user.username for user in User.objects.all()])


if __name__ == "__main__":
    main()
