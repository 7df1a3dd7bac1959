// SPDX-License-Identifier: Apache-2.0
import firn.v1.Database;
import firn.v1.DatabaseServiceGrpc;
import firn.v1.Kv;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.security.SecureRandom;

/** Moves an amount between two accounts in one transaction. */
final class Transfer {
  // The empty ID names the keys of KVService. The Keyspace call returns the IDs of the others.
  private static final Database.KeyspaceId KEYSPACE = Database.KeyspaceId.getDefaultInstance();
  private static final SecureRandom RANDOM = new SecureRandom();

  /** The transfer may have been applied, or may be applied later. */
  static final class UnknownOutcomeException extends RuntimeException {
    UnknownOutcomeException(Kv.RequestId id, Throwable cause) {
      super(
          "the outcome is unknown: do not repeat it before 'firn settle "
              + Long.toUnsignedString(id.getSession())
              + "-"
              + id.getSequence()
              + "'",
          cause);
    }
  }

  /**
   * Returns false if the first account has insufficient funds. It is safe to repeat after any
   * exception but UnknownOutcomeException.
   */
  static boolean run(Example cluster, String from, String to, long amount)
      throws InterruptedException {
    for (int conflicts = 0; ; conflicts++) {
      var request = Database.ReadRequest.newBuilder();
      request.addQueriesBuilder().setSpan(spanOf(from));
      long holdId = conflicts >= 2 ? RANDOM.nextLong() | 1 : 0;
      if (holdId != 0) { // Other writers of these keys now wait for this attempt.
        request.getHoldBuilder().setId(holdId).addSpans(spanOf(from)).addSpans(spanOf(to));
      }
      var read = read(cluster, request.build());
      var entries = read.getResults(0).getEntriesList();
      if (entries.isEmpty() || Long.parseLong(entries.get(0).getValue().toStringUtf8()) < amount) {
        if (holdId != 0) {
          read(cluster, Database.ReadRequest.newBuilder().setReleaseHoldId(holdId).build());
        }
        return false;
      }
      // Each attempt has a new ID. If a response is lost, Example.call resends the same request.
      var commit =
          Database.CommitRequest.newBuilder()
              .addReadSets(read.getReadSet())
              .addMutations(add(from, -amount))
              .addMutations(add(to, amount))
              .setRequestId(cluster.nextId())
              .setHoldId(holdId)
              .build();
      try {
        commit(cluster, commit);
        return true;
      } catch (StatusRuntimeException | InterruptedException error) {
        if (error instanceof InterruptedException) {
          Thread.currentThread().interrupt(); // The fence fails, and the caller gets the ID.
        }
        if (!isConflict(error)) {
          settle(cluster, commit.getRequestId(), error);
          return true;
        }
      }
    }
  }

  /**
   * Returns if a commit was applied although it failed. The commit may still be on its way, so a
   * read cannot tell. A fence has the same ID and always conflicts, and both get the result of
   * whichever comes first.
   */
  private static void settle(Example cluster, Kv.RequestId id, Exception cause) {
    var fence = Database.CommitRequest.newBuilder().setRequestId(id);
    fence.addReadSetsBuilder().setPoint(Database.ReadPoint.getDefaultInstance());
    try {
      commit(cluster, fence.build());
    } catch (StatusRuntimeException | InterruptedException error) {
      if (error instanceof InterruptedException) {
        Thread.currentThread().interrupt();
      }
      throw isConflict(error)
          ? new IllegalStateException("never applied", cause)
          : new UnknownOutcomeException(id, cause);
    }
  }

  /** A conflict has written nothing. */
  private static boolean isConflict(Exception error) {
    return Status.fromThrowable(error).getCode() == Status.Code.ABORTED;
  }

  private static void commit(Example cluster, Database.CommitRequest request)
      throws InterruptedException {
    cluster.call(DatabaseServiceGrpc::newBlockingStub, database -> database.commit(request));
  }

  private static Database.ReadResponse read(Example cluster, Database.ReadRequest request)
      throws InterruptedException {
    return cluster.call(DatabaseServiceGrpc::newBlockingStub, database -> database.read(request));
  }

  private static Database.Span spanOf(String key) {
    return Database.Span.newBuilder().setKeyspace(KEYSPACE).setKey(Example.bytes(key)).build();
  }

  private static Database.Mutation add(String key, long delta) {
    var add = Database.Mutation.Add.newBuilder().setKey(Example.bytes(key)).setDelta(delta);
    return Database.Mutation.newBuilder().setKeyspace(KEYSPACE).setAdd(add).build();
  }
}
