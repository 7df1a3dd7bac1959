// SPDX-License-Identifier: Apache-2.0
//
// A continuous archive of a database in an object store (firn/object_store.h). It is a backup that
// is about a second old, can be restored to any moment within its retention, and can hold the
// tables for which the local disk has no room.
//
//   firn::OpenOptions options;  // From firn/open_options.h.
//   options.SetArchiveStore(firn::OpenObjectStore("s3://bucket/app").value());
//   firn::Result<firn::Database> database = options.Open("/var/lib/app");
//
// Other machines can follow the archive (firn/archive_reader.h).
//
// The functions here need no open database, and change nothing in the archive. They return
// kUnavailable if the store does not answer, kNotFound if it has no archive or not that moment, and
// kCorruption, with the object's name, if an object is damaged or missing.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "firn/database.h"
#include "firn/object_store.h"

#pragma GCC visibility push(default)
namespace firn {

struct ArchiveOptions {
  // One database for each store. A directory that is behind its archive catches up, or Open returns
  // kBusy. With the option "archive_take_over" (OpenOptions::Set), it takes the archive over.
  std::shared_ptr<ObjectStore> store{};

  // How far back a restore can go, up to 100 years. Older objects are deleted. The default shortens
  // the retention that an archive already has only if it is set by name, as "archive_retention".
  std::chrono::seconds retention{7 * 24 * 3600};

  // The longest that a write waits for its upload to start, 10 ms to 1 hour. Each interval with
  // writes costs one request. Raise it for fewer requests; a destroyed machine then loses more.
  std::chrono::milliseconds interval{1000};

  // Limit on the size of the directory, at least 1 MiB. With 0, all tables stay local. Leave room
  // for a quarter more, and for bulk loads and outages (docs/archive/local-limit.md). If set, an
  // empty directory serves the archive without downloading it.
  std::uint64_t local_bytes_max = 0;

  // Local disk space for writes that the store has not yet accepted. Beyond it, the history gets a
  // gap; the data itself is archived once the store is back.
  std::uint64_t backlog_bytes_max = std::uint64_t{1} << 30;

  // How long Close waits for the last uploads. If they remain unfinished, it returns kUnavailable;
  // the database is closed all the same, and the next Open archives them.
  std::chrono::milliseconds close_timeout{30'000};
};

struct ArchiveStatus {
  // The age of the oldest write that a restore would miss, or 0 if there is none. It also grows
  // while the newest state is unproved. The writer checks the store at Open, and every hour.
  std::chrono::milliseconds lag{0};
  std::uint64_t archived_sequence = 0;  // A restore has all writes up to this one.
  std::optional<Error> error{};         // The most urgent failure; it is retried unless stopped.
  bool is_stopped = false;              // For good: another writer has taken the archive over.
  std::uint64_t gaps = 0;               // Gaps that failures have left in the history since Open.
  std::uint64_t backlog_bytes = 0;      // Writes that await their upload, compressed.
  std::uint64_t local_bytes = 0;        // The whole directory; without a limit, only its tables.
  std::uint64_t cold_bytes = 0;         // Tables that are only in the store.
  // Since Open.
  std::uint64_t read_requests = 0;   // Gets.
  std::uint64_t write_requests = 0;  // Puts, lists and deletes.
  std::uint64_t bytes_downloaded = 0;
  std::uint64_t bytes_uploaded = 0;
};

// By the wall clock of the archive's writer. It includes every write of that millisecond.
using ArchiveTime = std::chrono::sys_time<std::chrono::milliseconds>;

// Selects the state that has exactly the batches committed up to a time, or up to a sequence
// (Snapshot::sequence). With neither, selects the newest state.
struct Moment {
  std::optional<ArchiveTime> time{};
  std::optional<std::uint64_t> sequence{};
};

// A state of the database.
struct ArchivePoint {
  ArchiveTime time{};
  std::uint64_t sequence = 0;
};

// A period in which every moment can be restored.
struct ArchiveSpan {
  ArchivePoint first{};
  ArchivePoint last{};
  std::string cause{};  // Why it does not continue the previous one, such as "bulk load".
};

struct ArchiveReport {
  std::uint64_t objects = 0;  // Checked.
  std::uint64_t bytes = 0;
  std::vector<Error> damage{};  // One for each damaged or missing object.
};

// Returns what can be restored, oldest first.
Result<std::vector<ArchiveSpan>> ListArchive(const std::shared_ptr<ObjectStore>& store);

// Reads every object that any restore needs, and checks every checksum.
Result<ArchiveReport> VerifyArchive(const std::shared_ptr<ObjectStore>& store);

// Creates a database in `directory`, which must be new or empty, and returns the state that it has.
// The database does not depend on the store. An interrupted restore leaves none, and may be
// repeated. For a time after an idle writer's last mark, it waits up to 70 seconds for the next.
Result<ArchivePoint> RestoreArchive(const std::shared_ptr<ObjectStore>& store,
                                    const std::string& directory, const Moment& moment = {});

// Opens a past state read-only, and downloads only the blocks that it reads. `scratch_directory`
// must be new or empty; it holds a cache and the replayed log, and the caller deletes it after use.
[[gnu::abi_tag("v3")]] Result<Database> OpenArchiveAt(const std::shared_ptr<ObjectStore>& store,
                                                      const Moment& moment,
                                                      const std::string& scratch_directory,
                                                      const Options& options = {},
                                                      const MergeOperators& merge_operators = {});

}  // namespace firn
#pragma GCC visibility pop
