// SPDX-License-Identifier: Apache-2.0
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.LeaseOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchEvent;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/**
 * What a program with jetcd does: puts, ranges, a transaction, a watch, a lease, a lock. The
 * argument is the server's address.
 */
final class JavaClient {
  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  private static void expect(Object wanted, Object got) {
    if (!wanted.equals(got)) {
      throw new AssertionError("wanted " + wanted + ", got " + got);
    }
  }

  static void main(String[] arguments) throws Exception {
    try (Client client = Client.builder().endpoints(arguments[0]).build()) {
      keysAndTransactions(client.getKVClient());
      watch(client);
      leaseAndLock(client);
    }
    IO.println("done");
    System.exit(0); // The client library may leave threads running.
  }

  private static void keysAndTransactions(KV keys) throws Exception {
    keys.put(bytes("j/1"), bytes("one")).get();
    keys.put(bytes("j/2"), bytes("two")).get();
    var found = keys.get(bytes("j/"), GetOption.builder().isPrefix(true).build()).get().getKvs();
    var values = found.stream().map(entry -> entry.getValue().toString()).toList();
    expect(List.of("one", "two"), values);
    var outcome = keys.txn()
        .If(new Cmp(bytes("j/1"), Cmp.Op.EQUAL, CmpTarget.value(bytes("one"))))
        .Then(Op.put(bytes("j/3"), bytes("three"), PutOption.DEFAULT))
        .Else(Op.get(bytes("j/1"), GetOption.DEFAULT))
        .commit()
        .get();
    expect(true, outcome.isSucceeded());
  }

  private static void watch(Client client) throws Exception {
    BlockingQueue<WatchEvent.EventType> seen = new LinkedBlockingQueue<>();
    var prefix = WatchOption.builder().isPrefix(true).withRevision(1).build();
    try (var _ = client.getWatchClient().watch(bytes("w/"), prefix,
        answer -> answer.getEvents().forEach(event -> seen.add(event.getEventType())))) {
      client.getKVClient().put(bytes("w/1"), bytes("seen")).get();
      client.getKVClient().delete(bytes("w/1")).get();
      expect(WatchEvent.EventType.PUT, seen.take());
      expect(WatchEvent.EventType.DELETE, seen.take());
    }
  }

  private static void leaseAndLock(Client client) throws Exception {
    long lease = client.getLeaseClient().grant(60).get().getID();
    var leased = PutOption.builder().withLeaseId(lease).build();
    client.getKVClient().put(bytes("leased"), bytes("x"), leased).get();
    var left = client.getLeaseClient().timeToLive(lease, LeaseOption.DEFAULT).get();
    expect(true, left.getTTL() > 0);
    client.getLeaseClient().revoke(lease).get();
    expect(0L, client.getKVClient().get(bytes("leased")).get().getCount());

    long holder = client.getLeaseClient().grant(60).get().getID();
    var key = client.getLockClient().lock(bytes("door"), holder).get().getKey();
    client.getLockClient().unlock(key).get();
  }
}
