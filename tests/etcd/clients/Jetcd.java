import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import module java.base;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.common.exception.CompactedException;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.LeaseOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchEvent;

/** Uses each service through jetcd, on an empty cluster at ETCD_PORT. Reports in the format of Go's tests. */
public class Jetcd {
    static final String ENDPOINT = "http://127.0.0.1:" + System.getenv("ETCD_PORT");
    static final Client client = Client.builder().endpoints(ENDPOINT).build();

    interface Test {
        void run() throws Exception;
    }

    static void main() {
        run("kv", Jetcd::kv);
        run("txn", Jetcd::txn);
        run("watch", Jetcd::watch);
        run("lease", Jetcd::lease);
        run("lock", Jetcd::lock);
        run("election", Jetcd::election);
        run("status", Jetcd::status);
        System.exit(0);
    }

    static void run(String name, Test test) {
        try {
            test.run();
            System.out.println("--- PASS: " + name);
        } catch (Exception failure) {
            failure.printStackTrace(System.out);
            System.out.println("--- FAIL: " + name);
        }
    }

    static void kv() throws Exception {
        var kv = client.getKVClient();
        long first = await(kv.put(bytes("kv/a"), bytes("1"))).getHeader().getRevision();
        await(kv.put(bytes("kv/a"), bytes("2")));
        await(kv.put(bytes("kv/b"), bytes("3")));
        var page = await(kv.get(bytes("kv/"), GetOption.builder().isPrefix(true).withLimit(1).build()));
        same(List.of(2L, true, bytes("2")), List.of(page.getCount(), page.isMore(), page.getKvs().get(0).getValue()));
        var old = await(kv.get(bytes("kv/a"), GetOption.builder().withRevision(first).build()));
        same(bytes("1"), old.getKvs().get(0).getValue());
        same(1L, await(kv.delete(bytes("kv/a"))).getDeleted());
    }

    static void txn() throws Exception {
        var key = bytes("txn");
        for (boolean isNew : List.of(true, false)) {
            var txn = client.getKVClient().txn().If(new Cmp(key, Cmp.Op.EQUAL, CmpTarget.version(0)));
            var result = await(txn.Then(Op.put(key, key, PutOption.DEFAULT)).Else(Op.get(key, GetOption.DEFAULT)).commit());
            same(List.of(isNew, isNew), List.of(result.isSucceeded(), result.getGetResponses().isEmpty()));
        }
    }

    static void watch() throws Exception {
        var key = bytes("watch");
        long first = await(client.getKVClient().put(key, bytes("1"))).getHeader().getRevision();
        var options = WatchOption.builder().withRevision(first).withPrevKV(true).build();
        var events = new LinkedBlockingQueue<WatchEvent>();
        try (var watch = client.getWatchClient().watch(key, options, response -> events.addAll(response.getEvents()))) {
            same(bytes("1"), events.poll(60, SECONDS).getKeyValue().getValue());
            await(client.getKVClient().delete(key));
            var event = events.poll(60, SECONDS);
            same(List.of(WatchEvent.EventType.DELETE, bytes("1")), List.of(event.getEventType(), event.getPrevKV().getValue()));
        }
        await(client.getKVClient().compact(first + 1));
        var failure = new CompletableFuture<Throwable>();
        try (var watch = client.getWatchClient().watch(key, options, Watch.listener(response -> {}, failure::complete))) {
            same(first + 1, ((CompactedException) await(failure)).getCompactedRevision());
        }
    }

    static void lease() throws Exception {
        var key = bytes("lease");
        long lease = grant();
        await(client.getKVClient().put(key, key, PutOption.builder().withLeaseId(lease).build()));
        same(600L, await(client.getLeaseClient().keepAliveOnce(lease)).getTTL());
        var withKeys = LeaseOption.builder().withAttachedKeys().build();
        same(List.of(key), await(client.getLeaseClient().timeToLive(lease, withKeys)).getKeys());
        await(client.getLeaseClient().revoke(lease));
        same(0L, await(client.getKVClient().get(key)).getCount());
    }

    static void lock() throws Exception {
        var locks = client.getLockClient();
        var held = await(locks.lock(bytes("lock"), grant()));
        var waiting = locks.lock(bytes("lock"), grant());
        long released = await(locks.unlock(held.getKey())).getHeader().getRevision();
        same(true, await(waiting).getHeader().getRevision() >= released);
    }

    static void election() throws Exception {
        var elections = client.getElectionClient();
        var name = bytes("election");
        var leader = await(elections.campaign(name, grant(), bytes("a"))).getLeader();
        var waiting = elections.campaign(name, grant(), bytes("b"));
        await(elections.proclaim(leader, bytes("c")));
        same(bytes("c"), await(elections.leader(name)).getKv().getValue());
        await(elections.resign(leader));
        await(waiting);
        same(bytes("b"), await(elections.leader(name)).getKv().getValue());
    }

    static void status() throws Exception {
        var members = await(client.getClusterClient().listMember()).getMembers();
        long leader = await(client.getMaintenanceClient().statusMember(ENDPOINT)).getLeader();
        same(List.of(3, true), List.of(members.size(), members.stream().anyMatch(member -> member.getId() == leader)));
    }

    static long grant() throws Exception {
        return await(client.getLeaseClient().grant(600)).getID();
    }

    static ByteSequence bytes(String text) {
        return ByteSequence.from(text, UTF_8);
    }

    static <T> T await(CompletableFuture<T> future) throws Exception {
        return future.get(60, SECONDS);
    }

    static void same(Object expected, Object found) {
        if (!Objects.equals(expected, found)) {
            throw new IllegalStateException("expected " + expected + ", but found " + found);
        }
    }
}
