"""Lets Alembic find the differences between two models, apply them, and undo them."""

import enum

import sqlalchemy as sa
from alembic.autogenerate import compare_metadata, produce_migrations, render_python_code
from alembic.migration import MigrationContext
from alembic.operations import Operations, ops
from sqlalchemy.dialects import postgresql


class State(enum.Enum):
    NEW = 1
    PAID = 2


def model(is_new: bool) -> sa.MetaData:
    metadata = sa.MetaData()
    merchants = sa.Table(
        "merchants",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("token", sa.String(40 if is_new else 12), nullable=not is_new),
        sa.Column("fee_rate", sa.Numeric(5, 2), server_default="3.5" if is_new else "2.75"),
        sa.Column("state", sa.Enum(State), server_default="NEW", comment="how far" if is_new else None),
        sa.Column("created", sa.DateTime(timezone=True), server_default=sa.func.now()),
        sa.Column("settings", postgresql.JSONB, server_default=sa.text("'{}'::jsonb")),
        sa.Column("is_active", sa.Boolean, server_default=sa.true()),
        sa.Column("tags", postgresql.ARRAY(sa.Text)) if is_new else sa.Column("key", sa.Uuid),
        comment="who gets paid" if is_new else None,
    )
    if is_new:
        merchants.append_constraint(sa.UniqueConstraint("token", name="one_token"))
        sa.Index("by_age", merchants.c.created.desc(), merchants.c.state)
        sa.Table(
            "payments",
            metadata,
            sa.Column("id", sa.BigInteger, sa.Identity(start=100), primary_key=True),
            sa.Column("merchant", sa.ForeignKey("merchants.id", name="paid_to", ondelete="CASCADE")),
            sa.Column("amount", sa.Double, sa.CheckConstraint("amount > 0", name="positive")),
            sa.Column("source", postgresql.INET),
        )
    return metadata


def apply(operations: Operations, step: ops.MigrateOperation) -> None:
    if isinstance(step, ops.OpContainer):
        for part in step.ops:
            apply(operations, part)
    else:
        operations.invoke(step)


def migrate(connection: sa.Connection, target: sa.MetaData) -> None:
    context = MigrationContext.configure(connection, opts={"compare_server_default": True})
    steps = produce_migrations(context, target).upgrade_ops
    assert steps is not None
    print(render_python_code(steps, migration_context=context))
    apply(Operations(context), steps)
    connection.commit()
    assert compare_metadata(context, target) == []
    print(connection.execute(sa.text("SELECT id, token, fee_rate, state FROM merchants")).all())


def main() -> None:
    with sa.create_engine("postgresql+psycopg://").connect() as connection:
        model(is_new=False).create_all(connection)
        connection.execute(sa.text("INSERT INTO merchants (token) VALUES ('MR1XAW')"))
        connection.commit()
        migrate(connection, model(is_new=True))
        migrate(connection, model(is_new=False))


if __name__ == "__main__":
    main()
