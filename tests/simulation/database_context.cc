// SPDX-License-Identifier: Apache-2.0
#include "simulation/database_context.h"

namespace firn::simulation {

TestReplica* DatabaseContext::DrawNode(Random& random) const {
  TestReplica& node = cluster.node(1 + random.Below(cluster.size()));
  return node.is_up() && node.can_run() && node.replica().cluster_level() >= kClusterLevel
             ? &node
             : nullptr;
}

Result<KeyspaceNames> DatabaseContext::KeyspacesIn(const StoreView& view) {
  FIRN_TRY_ASSIGN(const auto listed, view.ListKeyspaces());
  KeyspaceNames names;
  for (const auto& [name, row] : listed) {
    names[row.number] = history.Intern(name);
  }
  return names;
}

// A store that has been replaced may have been damaged.
void DatabaseContext::NoteFailedRead(TestReplica& node, const StoreView& view,
                                     const Error& error) const {
  if (node.is_up() && !node.Explains(error) && &view.engine() == &node.machine().engine()) {
    violation(NodeLabel(node.id()) + " cannot read: " + error.Describe());
  }
}

Result<SeenSpan> ReadSpan(const StoreView& view, const Span& span, const SpanScan& scan) {
  SeenSpan seen{.span = span, .has_values = scan.mode == ReadMode::kValues};
  if (!span.is_range) {
    FIRN_TRY_ASSIGN(const TracedRead read, view.Get(span.keyspace, span.start, scan.mode));
    if (read.value) {
      seen.rows[{span.keyspace, std::string(span.start)}] = {
          *read.value, read.sequence.value,
          read.trace.expires == UnixTime{0} ? kNoExpiry
                                            : WallTimeOf(read.trace.expires, view.wall_offset())};
    }
    return seen;
  }
  SpanCursor cursor = view.Scan(span, scan);
  for (; cursor.valid(); cursor.Next()) {
    seen.rows[{span.keyspace, std::string(cursor.key())}] = {
        std::string(seen.has_values ? cursor.value() : ""), cursor.revision(),
        WallTimeOf(cursor.expires().value_or(kNoExpiry), view.wall_offset())};
  }
  FIRN_TRY(cursor.status());
  return seen;
}

}  // namespace firn::simulation
