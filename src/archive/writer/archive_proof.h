// SPDX-License-Identifier: Apache-2.0
//
// Proves that a writer's newest state can be restored. It reads the manifest, lists every table and
// piece that this needs, and reads them back in turn, within a budget. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/local_record.h"
#include "archive/setup/archive_setup.h"
#include "archive/writer/survey.h"

namespace firn {

struct LostTables {
  std::vector<ArchivedFile> missing{};
  std::vector<ArchivedFile> damaged{};
};
// Compares names and sizes. Takes at most one request for each file, or for 1,000 objects.
Result<LostTables> FindUnlistedTables(ArchiveStore& store, std::vector<ArchivedFile> files);

// What the writer believes the store to have.
struct ProofSubject {
  const ArchiveManifest& manifest;
  std::uint64_t pieces_end = 0;  // Of the base's run.
  std::set<std::string> cold_tables{};
  std::set<std::string> lost_objects{};  // According to reads.
};

struct ProofFindings {
  std::optional<Error> loss{};  // Names the first object that keeps a restore from working.
  LostTables tables{};
  bool is_log_broken = false;
  std::uint64_t stray_log_end = 0;  // After the pieces of an earlier open that have returned.
  std::uint64_t lost_manifest = 0;  // The newest of the history that is missing.
  // The end of a history that the store lacked at the claim.
  std::optional<ArchiveManifest> returned_history{};
};

class ArchiveProof {
 public:
  struct Dependencies {
    const ArchiveSetup& setup;
    ArchiveStore& store;
    RecordFile& record;
    Authorship authorship;
    std::function<std::uint64_t()> log_end;  // After the last piece that this writer has uploaded.
    std::function<bool()> is_closing;        // Ends the reading back.
  };
  explicit ArchiveProof(Dependencies uses);

  // Between proofs, it looks for one manifest now and then, to notice an emptied store early.
  bool IsDue(const ArchiveManifest& newest);
  // When IsDue has something to do.
  std::chrono::nanoseconds due_at() const;
  // An error means that the store has not answered, or that another writer has taken over.
  Result<ProofFindings> Run(const ProofSubject& subject);

 private:
  using Time = std::chrono::nanoseconds;
  // Goes from new objects to old ones, so that new ones cannot keep it from reaching all.
  struct Rotation {
    std::string last_read;
    std::uint64_t overdraft = 0;  // By which the last object exceeded the budget.
  };
  using ObjectCheck = std::function<Result<void>(const ObjectInfo& object)>;

  Result<void> CheckEnds(const ArchiveManifest& manifest);
  Result<void> CheckTables(const ProofSubject& subject);
  Result<void> CheckLog(const ProofSubject& subject);
  Result<void> CheckHistory(const ArchiveManifest& manifest);
  // `objects` are sorted by name. Returns the names of the damaged ones.
  Result<std::set<std::string>> ReadBack(std::vector<ObjectInfo> objects, Rotation& rotation,
                                         const ObjectCheck& check);
  void NoteSuccess(const ProofSubject& subject);
  void NoteLoss(const std::string& object, const std::string& what);
  Time Now() const { return uses_.setup.scheduler->clock().Now(); }

  const Dependencies uses_;
  ProofFindings findings_;
  Rotation tables_;
  Rotation pieces_;
  bool is_due_ = true;
  bool reads_back_ = true;
  bool reads_cold_tables_ = false;  // A start does not wait for these, unless they are due.
  Time full_proof_at_{0};           // When the next is due.
  Time glanced_at_{0};
  std::uint64_t manifest_at_glance_ = 0;
};

}  // namespace firn
