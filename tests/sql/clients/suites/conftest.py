"""Runs SQLAlchemy's dialect suite, in the way that it documents for outside dialects."""

import pytest

pytest.register_assert_rewrite("sqlalchemy.testing.assertions")

from sqlalchemy.testing.plugin import plugin_base  # noqa: E402
from sqlalchemy.testing.plugin.pytestplugin import *  # noqa: E402, F403


def without_extensions(*_: object) -> None:
    """Skips the installation of citext and hstore. Only SQLAlchemy's own tests use them, and kv-sql has none."""
    from sqlalchemy.dialects.postgresql import provision

    provision._extensions.clear()


plugin_base.post_configure.insert(0, without_extensions)
