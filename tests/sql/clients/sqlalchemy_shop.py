"""An application on SQLAlchemy's ORM, which prints what it reads. The argument is the driver."""

import enum
import sys
import uuid
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Any

import sqlalchemy as sa
from sqlalchemy.dialects.postgresql import ARRAY, JSONB, insert
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, joinedload, mapped_column, relationship, selectinload


class Base(DeclarativeBase):
    pass


class State(enum.Enum):
    new = 1
    paid = 2
    sent = 3


class Customer(Base):
    __tablename__ = "customers"
    __table_args__ = ({"comment": "who buys"},)

    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str] = mapped_column(sa.String(40), unique=True, comment="in lower case")
    token: Mapped[uuid.UUID | None]
    born: Mapped[date | None]
    active: Mapped[bool] = mapped_column(server_default=sa.true())
    profile: Mapped[dict[str, Any]] = mapped_column(JSONB, server_default="{}")
    orders: Mapped[list[Order]] = relationship(
        back_populates="customer", cascade="all, delete-orphan", passive_deletes=True, order_by="Order.id"
    )


class Product(Base):
    __tablename__ = "products"
    __table_args__ = (sa.CheckConstraint("price > 0 AND price < 1000", name="sane_price"),)

    code: Mapped[str] = mapped_column(sa.Text, primary_key=True)
    price: Mapped[Decimal] = mapped_column(sa.Numeric(8, 2))
    tags: Mapped[list[str]] = mapped_column(ARRAY(sa.Text), default=list)
    picture: Mapped[bytes | None]


lines = sa.Table(
    "lines",
    Base.metadata,
    sa.Column("order_id", sa.ForeignKey("orders.id", ondelete="CASCADE"), primary_key=True),
    sa.Column("code", sa.ForeignKey("products.code", onupdate="CASCADE"), primary_key=True),
)


class Order(Base):
    __tablename__ = "orders"
    __table_args__ = (sa.Index("newest", "customer_id", sa.desc("placed")),)

    id: Mapped[int] = mapped_column(sa.BigInteger, sa.Identity(start=1000), primary_key=True)
    customer_id: Mapped[int] = mapped_column(sa.ForeignKey("customers.id", ondelete="CASCADE"))
    state: Mapped[State] = mapped_column(server_default="new")
    placed: Mapped[datetime] = mapped_column(sa.DateTime(timezone=True))
    delay: Mapped[timedelta | None]
    version: Mapped[int] = mapped_column()
    customer: Mapped[Customer] = relationship(back_populates="orders")
    products: Mapped[list[Product]] = relationship(secondary=lines, order_by="Product.code")

    __mapper_args__ = {"version_id_col": version}  # noqa: RUF012


def fill(session: Session) -> None:
    products = [
        Product(code=f"p{n}", price=Decimal("1.25") * n, tags=["odd" if n % 2 else "even"], picture=bytes([0, n]))
        for n in range(1, 7)
    ]
    for n in range(1, 5):
        customer = Customer(
            email=f"c{n}@example.com", token=uuid.UUID(int=n), born=date(1990 + n, n, n), profile={"level": n}
        )
        for day in range(1, n):
            placed = datetime(2026, n, day, 12, tzinfo=UTC)
            customer.orders.append(
                Order(placed=placed, delay=timedelta(hours=30 * day), products=products[day : n + 1])
            )
        session.add(customer)
    session.commit()


def query(session: Session) -> None:
    eager = joinedload(Customer.orders).selectinload(Order.products)
    for customer in session.scalars(sa.select(Customer).options(eager).order_by(Customer.id).limit(3)).unique():
        print(customer.email, customer.token, customer.born, customer.active, customer.profile)
        for order in customer.orders:
            print(" ", order.id, order.state, order.placed, order.delay, [p.picture for p in order.products])

    total = sa.func.sum(Product.price).label("total")
    count = sa.select(sa.func.count()).where(Order.customer_id == Customer.id).scalar_subquery()
    rank = sa.func.row_number().over(partition_by=Order.customer_id, order_by=Order.placed.desc()).label("rank")
    ranked = sa.select(Order.id, rank).cte()
    statements: list[sa.Executable] = [
        sa.select(Customer.email, total)
        .join(Customer.orders)
        .join(Order.products)
        .group_by(Customer.id)
        .having(total > 6)
        .order_by(total.desc()),
        sa.select(Customer.email, count).order_by(Customer.email),
        sa.select(Customer.email).where(~Customer.orders.any()),
        sa.select(Customer.email).where(Customer.profile["level"].as_integer() > 2).order_by(Customer.id),
        sa.select(Customer.id).where(Customer.profile.contains({"level": 1}), Customer.email.ilike("C%")),
        sa.select(Product.code, Product.tags).where(Product.tags.contains(["odd"])).order_by(Product.code).offset(1),
        sa.select(ranked.c.id).where(ranked.c.rank == 1).order_by(ranked.c.id),
        sa.select(sa.extract("month", Order.placed), sa.func.max(Order.placed + Order.delay))
        .group_by(sa.text("1"))
        .order_by(sa.text("1")),
        sa.union(sa.select(Product.code).where(Product.price < 3), sa.select(lines.c.code)).order_by("code"),
    ]
    for statement in statements:
        print(session.execute(statement).all())
    streamed = sa.select(Order).options(selectinload(Order.products)).order_by(Order.id)
    print([order.id for order in session.scalars(streamed.execution_options(yield_per=2))])


def change(session: Session) -> None:
    order = session.scalars(sa.select(Order).order_by(Order.id).limit(1).with_for_update()).one()
    order.state = State.paid
    for wrong in [Customer(email="c1@example.com"), Product(code="free", price=0)]:
        try:
            with session.begin_nested():
                session.add(wrong)
        except IntegrityError as error:
            diagnostics = getattr(error.orig, "diag")  # noqa: B009
            print(diagnostics.sqlstate, diagnostics.constraint_name)
    session.commit()
    print(order.state, order.version)

    upsert = insert(Product).values([{"code": "p1", "price": 9}, {"code": "p9", "price": 9}])
    upsert = upsert.on_conflict_do_update(
        index_elements=["code"], set_={"price": Product.price + upsert.excluded.price}
    )
    print(session.execute(upsert.returning(Product.code, Product.price)).all())
    session.execute(sa.update(Product).where(Product.code == "p2").values(code="renamed"))
    session.delete(session.get_one(Customer, 4))
    session.commit()
    print(session.execute(sa.select(lines).order_by(*lines.c)).all())


def reflect(engine: sa.Engine) -> None:
    inspector = sa.inspect(engine)
    print(inspector.get_schema_names(), sorted(inspector.get_sequence_names()), inspector.get_view_names())
    for table in sorted(inspector.get_table_names()):
        print(table, inspector.get_table_comment(table), inspector.get_table_options(table))
        print(*inspector.get_columns(table), sep="\n")
        print(inspector.get_pk_constraint(table), inspector.get_foreign_keys(table), inspector.get_indexes(table))
        print(inspector.get_unique_constraints(table), inspector.get_check_constraints(table))
    metadata = sa.MetaData()
    metadata.reflect(engine)
    print([table.name for table in metadata.sorted_tables])


def main() -> None:
    engine = sa.create_engine(f"postgresql+{sys.argv[1]}://")
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        fill(session)
        query(session)
        change(session)
    reflect(engine)
    Base.metadata.drop_all(engine)
    print(sa.inspect(engine).get_table_names())


if __name__ == "__main__":
    main()
