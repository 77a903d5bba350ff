"""Runs an outside suite on PostgreSQL and on kv-sql, and holds the failures against the list in SUITE.txt.

Usage: compare.py SUITE POSTGRES_PORT GATEWAY_PORT, in a scratch folder. For pgx, that has the program pgx.test.
"""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from xml.etree import ElementTree

import psycopg

HERE = Path(__file__).parent

# What each test printed if it failed, and None if it passed. Skipped tests are left out.
Results = dict[str, str | None]


def address(port: int) -> str:
    return f"postgres@127.0.0.1:{port}/postgres"


def sqlalchemy(port: int) -> Results:
    with psycopg.connect(f"postgresql://{address(port)}") as connection:
        connection.execute("CREATE SCHEMA test_schema; CREATE SCHEMA test_schema_2")
    report = Path(f"sqlalchemy-{port}.xml").absolute()
    command = [sys.executable, "-B", "-m", "pytest", "test_suite.py", "--rootdir=.", "-p", "no:cacheprovider"]
    command += ["--tb=line", f"--junit-xml={report}", f"--dburi=postgresql+psycopg://{address(port)}"]
    run = subprocess.run(command, cwd=HERE, capture_output=True, text=True, timeout=3600)
    if run.returncode not in (0, 1):
        sys.exit(run.stdout + run.stderr)

    results: Results = {}
    for case in ElementTree.parse(report).iter("testcase"):
        # The name of a class ends with the dialect and the version of the server.
        group = case.attrib["classname"].removeprefix("test_suite.").partition("_postgresql")[0]
        name = f"{group}.{case.attrib['name']}"
        if problems := case.findall("failure") + case.findall("error"):
            results[name] = problems[0].attrib["message"]
        elif case.find("skipped") is None:
            results.setdefault(name, None)
    return results


def pgx(port: int) -> Results:
    """A test passes if all of its subtests do. Each has a process of its own, so that a panic fails only that one."""
    environment = os.environ | {"PGX_TEST_DATABASE": f"postgres://{address(port)}"}
    results: Results = {}
    for name in subprocess.check_output(["./pgx.test", "-test.list=^(Test|Example)"], text=True).split():
        command = ["./pgx.test", f"-test.run=^{name}$", "-test.v", "-test.timeout=3m"]
        run = subprocess.run(command, env=environment, capture_output=True, text=True, errors="replace")
        if run.returncode != 0:
            lines = (run.stdout + run.stderr).splitlines()
            results[name] = "\n".join(line for line in lines if not line.startswith("==="))
        elif f"--- PASS: {name} " in run.stdout:
            results[name] = None
    return results


# How each suite is run, and the percentage of PostgreSQL's passes that kv-sql needs.
SUITES: dict[str, tuple[Callable[[int], Results], int]] = {"sqlalchemy": (sqlalchemy, 95), "pgx": (pgx, 75)}


def listed_failures(suite: str) -> set[str]:
    """Reads a list whose paragraphs each have a reason, as comments, and then the names of tests."""
    names: set[str] = set()
    for paragraph in (HERE / f"{suite}.txt").read_text().split("\n\n"):
        if not paragraph.startswith("# "):
            sys.exit(f"{suite}.txt has no reason for:\n{paragraph}")
        names.update(line for line in paragraph.splitlines() if not line.startswith("#"))
    return names


def compare(suite: str, postgres_port: int, gateway_port: int) -> bool:
    run, threshold = SUITES[suite]
    listed = listed_failures(suite)
    counted = {name for name, failure in run(postgres_port).items() if failure is None}
    if not counted:
        sys.exit(f"{suite}: no test passes on PostgreSQL")
    results = run(gateway_port)
    failures = {name: failure for name in counted if (failure := results.get(name, "skipped")) is not None}

    for name in sorted(failures.keys() - listed):
        print(f"{name} fails, but is not in {suite}.txt:\n{failures[name][:1000]}\n")
    for name in sorted(listed - failures.keys()):
        print(f"{name} is in {suite}.txt, but {'passes' if name in counted else 'does not pass on PostgreSQL'}")
    passed = len(counted) - len(failures)
    share = 100 * passed / len(counted)
    print(f"{suite}: {passed} of the {len(counted)} tests that PostgreSQL passes, {share:.1f} % (needs {threshold} %)")
    return failures.keys() == listed and share >= threshold


if __name__ == "__main__":
    sys.exit(0 if compare(sys.argv[1], int(sys.argv[2]), int(sys.argv[3])) else 1)
