// SPDX-License-Identifier: Apache-2.0
//
// What the proofs of a directory have read and what they must read next: the file ARCHIVE-PROOF
// (docs/internals/format/archive.md). With it, many short opens do the work of one long one, at its
// cost.
//
// The file may be absent, stale or damaged, and that only causes objects to be read again. So the
// one fact that must not be lost, that a full check is owed, is in the local record instead. Each
// full check has an id there, and the ledger's progress counts only for that id. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "archive/format/local_record.h"
#include "base/clock.h"
#include "firn/object_store.h"

namespace firn {

// The tables or the pieces that a restore needs, in the order in which they are read back. An
// object goes to the end when it is new and when it has been read. So new objects cannot keep old
// ones from their turn, and no step of a clock changes the order.
struct ReadQueue {
  struct Entry {
    std::uint64_t bytes = 0;
    std::uint64_t turn = 0;
    bool is_due = false;
    std::uint64_t checked_bytes = 0;  // The reading of a due object resumes here.
  };

  // Adds the objects that are new, and drops those that are no longer needed.
  void SetObjects(const std::vector<ObjectInfo>& needed);
  // Makes the next objects due, until they and those that are still due have `budget` bytes.
  void ChooseSample(std::uint64_t budget, const std::set<std::string>& skipped = {});
  void ChooseAll();
  void NoteIntact(const std::string& object);
  std::vector<std::string> DueObjects() const;

  std::map<std::string, Entry> entries{};  // The key is the object's name.
  std::uint64_t last_turn = 0;
  std::uint64_t overdraft = 0;  // Later samples pay for an object that has exceeded the budget.
};

struct ProofLedger {
  bool HasDueObjects() const;

  // Times are Unix times, and 0 means never.
  std::chrono::milliseconds sampled_at{0};
  std::chrono::milliseconds collected_at{0};
  std::chrono::seconds collected_retention{0};  // The retention that this collection has applied.
  std::uint64_t unlisted_manifest = 0;  // The listing of the history resumes here, unless it is 0.
  std::uint64_t full_check = 0;         // The id of the last full check that has begun.
  std::set<std::string> data_keys{};    // The ids of the data keys that the store has had.
  ReadQueue tables{};
  ReadQueue pieces{};
};

class LedgerFile {
 public:
  // Starts with an empty ledger unless the directory has an intact one for the archive at `url`.
  LedgerFile(const RecordFile& record, const std::string& url, std::uint64_t database_id);
  // Ignores errors.
  void Store() const;

  ProofLedger current;

 private:
  Result<ProofLedger> Read() const;

  FileSystem& files_;
  const std::string path_;
  const std::string archive_;
};

// Returns the monotonic time at which `interval` has passed since the Unix time `done_at`. If that
// is in the future, the wall clock has stepped back and the age is unknown, so it returns now.
std::chrono::nanoseconds DueAfter(const Clock& clock, std::chrono::milliseconds done_at,
                                  std::chrono::milliseconds interval);

// Demands a full check from its start. `seed` is random, and becomes its id.
void OweFullCheck(ProofNotes& notes, std::uint64_t seed);
// Returns the id of the full check that is owed, or 0.
std::uint64_t OwedFullCheck(const ProofNotes& notes);

}  // namespace firn
