// SPDX-License-Identifier: Apache-2.0
//
// A program that is compiled with the headers of release 0.5.0 and runs with the current library.
// Its argument is a directory, or the URL of a cluster if it links libfirn_client. It uses what
// that release added, and each struct that the library fills in for a follower of changes.
#include <firn/database.h>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace {

using namespace std::chrono_literals;
using Kind = firn::BatchEntry::Kind;

static_assert(static_cast<int>(firn::ErrorCode::kUnknownOutcome) ==
              static_cast<int>(firn::ErrorCode::kUnavailable) + 1);
static_assert(static_cast<int>(firn::ErrorCode::kSnapshotLost) ==
              static_cast<int>(firn::ErrorCode::kUnavailable) + 2);

void Expect(bool holds, int line = __builtin_LINE()) {
  if (!holds) {
    std::fprintf(stderr, "line %d failed\n", line);
    std::exit(1);
  }
}

void Writes(firn::Database& visits) {
  visits.Put("a", "1", {.expire_after = 24h}).value();
  firn::WriteBatch batch;
  batch.Add("count", 40);
  batch.Append("text", "one");
  batch.DeleteRange("x", "y");
  visits.Write(batch).value();
  const auto body = [](firn::Transaction& transaction) -> firn::Result<void> {
    const std::vector<std::string_view> keys{"a", "absent", "count"};
    Expect(transaction.MultiGet(keys).value() ==
           std::vector<std::optional<std::string>>{"1", std::nullopt, "40"});
    transaction.Add("count", 2);
    return {};
  };
  visits.Transact(body).value();
}

void Reads(const firn::Database& visits) {
  std::string listed;
  firn::ScanRange range = visits.Scan();
  for (const auto [key, value] : range) {
    listed.append(key).append("=").append(value).append(" ");
  }
  range.status().value();
  Expect(listed == "a=1 count=42 text=one ");
}

firn::Change Next(firn::ChangeStream& changes, Kind kind, std::string_view key) {
  const std::optional<firn::Change> next = changes.Next().value();
  const firn::Change change = next.value_or(firn::Change{});
  Expect(next && change.entry.kind == kind && change.entry.key == key);
  return change;
}

void Follows(const firn::Database& visits, std::uint64_t sequence) {
  firn::ChangeStream changes = visits.ChangesSince(sequence).value();
  const firn::Change put = Next(changes, Kind::kPut, "a");
  Expect(put.sequence > sequence && put.entry.value == "1" && put.ends_batch);
  Expect(put.entry.expires > std::chrono::system_clock::time_point(24h));
  const firn::Change add = Next(changes, Kind::kAdd, "count");
  Expect(add.entry.value == "40" && !add.entry.expires && !add.ends_batch);
  Expect(Next(changes, Kind::kAppend, "text").entry.value == "one");
  const firn::Change range = Next(changes, Kind::kDeleteRange, "x");
  Expect(range.entry.upper == "y" && range.ends_batch);
  Expect(Next(changes, Kind::kAdd, "count").entry.value == "2");
  Expect(!changes.Next().value());
}

}  // namespace

int main(int, char** arguments) {
  const std::string location = arguments[1];
  firn::Database database = firn::Database::Open(location, {.keep_changes_for = 1h}).value();
  Expect(database.is_remote() == location.starts_with("firn://"));
  firn::Database visits = database.Keyspace("visits").value();
  Expect(database.Keyspaces().value() == std::vector<std::string>{"visits"});

  const firn::Snapshot before = visits.TakeSnapshot();
  before.status().value();
  Writes(visits);
  Reads(visits);
  Expect(!visits.Get("a", {.snapshot = &before}).value());
  Follows(visits, before.sequence());

  const auto flushed = database.Flush();
  Expect(database.is_remote() ? !flushed && flushed.error().code == firn::ErrorCode::kUnsupported
                              : flushed.has_value());
  database.Put("user:1", "Alice").value();
  database.Close().value();
  std::puts("user:1=Alice");  // tests/install expects this of every program.
}
