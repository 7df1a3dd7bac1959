// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/directory_dump.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "db/keyspace_options.h"
#include "format/expiry.h"

namespace firn::transfer {
namespace {

Result<void> DumpKeys(const Database& keys, const ScanOptions& scan, std::string_view name,
                      RecordSink& sink) {
  Iterator iterator = keys.NewIterator(scan);
  for (iterator.SeekToFirst(); iterator.valid(); iterator.Next()) {
    Record record{.keyspace = name, .key = iterator.key(), .value = iterator.value()};
    if (const auto expires = iterator.expires()) {
      record.expires_at_ms = UnixTimeOf(*expires).count();
    }
    FIRN_TRY(iterator.status());  // A large value that cannot be read looks empty.
    FIRN_TRY(sink.Add(record));
  }
  return iterator.status();
}

}  // namespace

std::uint64_t EstimateKeys(const Database& database, const DumpScope& scope) {
  const auto estimate = [&scope](const Database& keys) {
    return keys.Estimate(scope.lower, scope.upper).value_or(RangeEstimate()).entries;
  };
  if (!scope.keyspace || scope.keyspace->empty()) {
    return estimate(database);
  }
  const Result<Database> keyspace = database.Keyspace(*scope.keyspace);
  return keyspace ? estimate(*keyspace) : 0;
}

Result<void> DumpDirectory(const Database& database, const DumpScope& scope, RecordSink& sink) {
  const Snapshot snapshot = database.TakeSnapshot();
  const ScanOptions scan{
      .lower = scope.lower, .upper = scope.upper, .snapshot = &snapshot, .fill_cache = false};
  if (scope.keyspace && !scope.keyspace->empty()) {
    FIRN_TRY_ASSIGN(const Database keyspace, database.Keyspace(*scope.keyspace));
    return DumpKeys(keyspace, scan, "", sink);
  }
  std::vector<std::string> names;
  if (!scope.keyspace) {
    FIRN_TRY_ASSIGN(names, database.Keyspaces());
  }
  for (const std::string& name : names) {  // First, so that a sink that refuses them fails early.
    FIRN_TRY_ASSIGN(const auto options, StoredKeyspaceOptions(database, name));
    FIRN_TRY(sink.AddKeyspace(name, options.value_or(KeyspaceOptions())));
  }
  FIRN_TRY(DumpKeys(database, scan, "", sink));
  for (const std::string& name : names) {
    FIRN_TRY_ASSIGN(const Database keyspace, database.Keyspace(name));
    FIRN_TRY(DumpKeys(keyspace, scan, name, sink));
  }
  return {};
}

}  // namespace firn::transfer
