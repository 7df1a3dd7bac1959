// SPDX-License-Identifier: Apache-2.0
import firn.v1.Database;
import java.util.function.Predicate;

/** Follows the changes of some keys. The cluster must keep its changes. */
final class Feed {
  // A member answers at least this often, so a longer silence shows that it is gone.
  private static final int WAIT_MS = 5_000;

  /**
   * Passes each change after the point of a read to the handler, once and in order, until that
   * returns false. After CAUSE_CHANGES_LOST, read the keys again, and follow from that read.
   */
  static void follow(
      Client client,
      Database.Span span,
      Database.ReadPoint after,
      Predicate<Database.Change> handler) {
    var request =
        Database.ChangesRequest.newBuilder()
            .setSpan(span)
            .setAfterRevision(after.getRevision())
            .setClusterId(after.getClusterId())
            .setWaitMs(WAIT_MS);
    while (true) {
      var page = client.changes(request.build());
      for (var change : page.getChangesList()) {
        if (!handler.test(change)) {
          return;
        }
      }
      request.setAfterRevision(page.getRevision()); // It advances even without a change.
    }
  }
}
