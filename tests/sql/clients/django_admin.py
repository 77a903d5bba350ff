"""Applies the migrations of Django's built-in applications, uses their models, and undoes the migrations."""

import os
from datetime import UTC, datetime

import django
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, connection, transaction
from django.db.models import Count, Exists, F, OuterRef, Q, Subquery, Value
from django.db.models.functions import Concat, Length, TruncMonth, Upper

APPLICATIONS = ["admin", "flatpages", "redirects", "sessions", "sites", "auth", "contenttypes"]


def use_models() -> None:
    # Models can only be imported after django.setup().
    from django.contrib.auth.models import Group, Permission, User
    from django.contrib.sessions.backends.db import SessionStore

    editors, created = Group.objects.get_or_create(name="editors")
    editors.permissions.set(Permission.objects.filter(content_type__app_label="flatpages"))
    users = User.objects.bulk_create(
        User(username=f"user{n}", email=f"U{n}@example.com", date_joined=datetime(2026, 1 + n % 3, 9, tzinfo=UTC))
        for n in range(8)
    )
    editors.user_set.add(*users[:3])
    print(created, [user.pk for user in users], sorted(users[0].get_all_permissions()))

    with transaction.atomic():
        user = User.objects.select_for_update().get(email__iexact="u1@example.com")
        user.is_staff = True
        user.save()
        try:
            with transaction.atomic():
                User.objects.create(username="user1")
        except IntegrityError as error:
            print(error)
    try:
        with transaction.atomic():
            User.groups.through.objects.create(user_id=999, group=editors)
            print("a foreign key is checked at the commit")
    except IntegrityError as error:
        print(error)

    for user in users:
        user.first_name = user.username[::-1]
    User.objects.bulk_update(users, ["first_name"])
    User.objects.filter(groups=editors).update(last_name=Concat(Upper(F("username")), Value("!")))
    Group.objects.update_or_create(name="readers")

    everyone = User.objects.order_by("pk")
    groups = Group.objects.filter(user=OuterRef("pk"))
    for rows in [
        everyone.filter(Q(is_staff=True) | Q(username__endswith="7")).values_list("first_name", "last_name"),
        everyone.annotate(member=Exists(groups), group=Subquery(groups.values("name")[:1])).values("member", "group"),
        everyone.filter(username__regex=r"[2-4]$", date_joined__month=3).values_list(Length("email")),
        User.objects.values(month=TruncMonth("date_joined")).annotate(users=Count("pk")).order_by("month"),
        Group.objects.annotate(n=Count("user", distinct=True)).order_by("name").values_list("name", "n"),
        Permission.objects.select_related("content_type").filter(codename__startswith="add")[2:5],
        (user.groups.count() for user in everyone.prefetch_related("groups").iterator(chunk_size=3)),
    ]:
        print(list(rows))

    session = SessionStore()
    session["basket"] = [1, 2]
    session.create()
    print(SessionStore(session.session_key)["basket"], User.objects.filter(pk__lte=2).delete())


def main() -> None:
    settings.configure(
        DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}},
        INSTALLED_APPS=[f"django.contrib.{name}" for name in APPLICATIONS],
        SECRET_KEY="test",
        SITE_ID=1,
    )
    django.setup()
    call_command("migrate", skip_checks=True)
    use_models()
    call_command("inspectdb")
    with connection.cursor() as cursor:
        for table in connection.introspection.table_names():
            print(sorted(connection.introspection.get_constraints(cursor, table).items()))
    call_command("flush", interactive=False)
    for name in APPLICATIONS:
        call_command("migrate", name, "zero", skip_checks=True)
    print(connection.introspection.table_names())


if __name__ == "__main__":
    main()
