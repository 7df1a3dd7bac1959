// SPDX-License-Identifier: Apache-2.0
import firn.v1.Database;
import io.grpc.StatusRuntimeException;
import java.security.SecureRandom;

/** Moves an amount between two accounts in one transaction. */
final class Transfer {
  private static final SecureRandom RANDOM = new SecureRandom();

  /**
   * Returns false if the first account has insufficient funds. It is safe to repeat after any
   * exception but Client.UnknownOutcomeException.
   */
  static boolean run(Client client, String from, String to, long amount) {
    for (int conflicts = 0; ; conflicts++) {
      var request = Database.ReadRequest.newBuilder();
      request.addQueriesBuilder().setSpan(Example.key(from));
      long holdId = conflicts >= 2 ? RANDOM.nextLong() | 1 : 0;
      if (holdId != 0) { // Other writers of these keys now wait for this attempt.
        var hold = request.getHoldBuilder().setId(holdId);
        hold.addSpans(Example.key(from)).addSpans(Example.key(to));
      }
      var read = client.read(request.build());
      var entries = read.getResults(0).getEntriesList();
      if (entries.isEmpty() || Long.parseLong(entries.getFirst().getValue().toStringUtf8()) < amount) {
        if (holdId != 0) {
          client.read(Database.ReadRequest.newBuilder().setReleaseHoldId(holdId).build());
        }
        return false;
      }
      try {
        client.commit(
            Database.CommitRequest.newBuilder()
                .addReadSets(read.getReadSet())
                .addMutations(Example.add(from, -amount))
                .addMutations(Example.add(to, amount))
                .setHoldId(holdId));
        return true;
      } catch (StatusRuntimeException error) {
        if (!Client.hasCause(error, "CAUSE_CONFLICT")) {
          throw error;
        }
      }
    }
  }
}
