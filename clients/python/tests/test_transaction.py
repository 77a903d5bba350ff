from cluster import ClusterTest

from kvcluster.transaction import Conflict, Transaction, transact


class TransactionTest(ClusterTest):
    def test_sees_its_own_writes(self) -> None:
        a, b, c, d = (self.key + name for name in (b"a", b"b", b"c", b"d"))
        for key in (a, b, d):
            self.put(key, b"old")

        def body(t: Transaction) -> dict[bytes, bytes]:
            t.delete(a)
            t.put(b, b"new")
            t.put(c, b"new")
            self.assertIsNone(t.get(a))
            return t.scan(a, self.key + b"z")

        self.assertEqual(list(transact(self.sessions, body).items()), [(b, b"new"), (c, b"new"), (d, b"old")])

    def test_is_repeated_after_a_new_key_in_its_scan(self) -> None:
        counts: list[int] = []

        def body(t: Transaction) -> None:
            counts.append(len(t.scan(self.key + b"/", self.key + b"0")))
            if len(counts) == 1:
                self.put(self.key + b"/new", b"")
            t.put(self.key, b"%d" % counts[-1])

        transact(self.sessions, body)
        self.assertEqual(counts, [0, 1])
        self.assertEqual(self.stored(self.key).value, b"1")

    def test_writes_nothing_after_an_exception(self) -> None:
        def body(t: Transaction) -> None:
            t.put(self.key, b"")
            raise LookupError

        self.assertRaises(LookupError, transact, self.sessions, body)
        self.assertEqual(self.stored(self.key).version, 0)

    def test_names_its_conflict_when_the_time_is_over(self) -> None:
        def body(t: Transaction) -> None:
            t.get(self.key)
            self.put(self.key, b"theirs")
            t.put(self.key, b"ours")

        with self.assertRaises(Conflict) as conflict:
            transact(self.sessions, body, timeout=3)
        self.assertEqual(conflict.exception.key, self.key)
        self.assertEqual(self.stored(self.key).value, b"theirs")
