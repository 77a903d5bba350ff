"""Uses asyncpg, which asks the catalog about most arrays and all enums, and resets the sessions of its pool."""

import asyncio
from decimal import Decimal
from ipaddress import ip_address, ip_interface, ip_network

import asyncpg


async def use_types(connection: asyncpg.Connection) -> None:
    await connection.execute(
        """
        CREATE TYPE mood AS ENUM ('sad', 'happy');
        CREATE TABLE visits (id serial PRIMARY KEY, mood mood, moods mood[], prices numeric[], host inet, net cidr)
        """
    )
    await connection.executemany(
        "INSERT INTO visits (mood, moods, prices, host, net) VALUES ($1, $2, $3, $4, $5)",
        [
            ("sad", ["happy", None], [Decimal("2.75")], ip_interface("10.1.2.3/8"), ip_network("10.0.0.0/8")),
            ("happy", [], None, ip_address("2001:db8::1"), ip_network("2001:db8::/32")),
        ],
    )
    async with connection.transaction():
        async for row in connection.cursor("SELECT * FROM visits WHERE id = ANY($1) ORDER BY id", [1, 2], prefetch=1):
            print(row)


async def outlive_a_migration(connection: asyncpg.Connection) -> None:
    await connection.execute("CREATE TABLE pets AS SELECT 1 AS id")
    print(await connection.fetch("TABLE pets"))
    await connection.execute("ALTER TABLE pets ADD legs int DEFAULT 4")
    print(await connection.fetch("TABLE pets"))


async def stop_sessions(observer: asyncpg.Connection) -> None:
    other = await asyncpg.connect()
    pid = other.get_server_pid()
    activity = "SELECT state, query, wait_event FROM pg_stat_activity WHERE pid = $1"
    await other.execute("BEGIN")
    # PostgreSQL replies first, and only then begins to wait for the client.
    while (idle := await observer.fetchrow(activity, pid))["wait_event"] is None:
        pass
    print(idle)
    await other.execute("COMMIT")
    for function in ["pg_cancel_backend", "pg_terminate_backend"]:
        sleeping = asyncio.create_task(other.execute("SELECT pg_sleep(100)"))
        while (await observer.fetchrow(activity, pid))["state"] != "active":
            pass
        print(await observer.fetchval(f"SELECT {function}($1)", pid))
        try:
            await sleeping
        except asyncpg.PostgresError as error:
            print(error.sqlstate, error)
    while await observer.fetchrow(activity, pid):
        pass


async def main() -> None:
    async with asyncpg.create_pool(min_size=1, max_size=1) as pool:
        for use in [use_types, outlive_a_migration, stop_sessions]:
            async with pool.acquire() as connection:
                await use(connection)


if __name__ == "__main__":
    asyncio.run(main())
