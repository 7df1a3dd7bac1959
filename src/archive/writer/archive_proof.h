// SPDX-License-Identifier: Apache-2.0
//
// Proves that a writer's newest state can be restored. Listings are cheap and downloads are billed,
// so a proof has one of three depths:
//
//   at an open    It makes sure that each table, piece and data key exists. The claim has just seen
//                 most of them, so this takes at most one request.
//   every hour    It also reads the ends of the archive, lists the history, and reads back a sample
//                 of the tables and pieces. The hour continues across opens (I-A24).
//   after a loss  It reads back all of them, since whatever has harmed one object has probably
//                 harmed others. No proof succeeds before this full check has ended (I-A25).
//
// A sample and a full check work alike: they make objects due in the ledger, and each proof reads
// what is due. So the next open continues where this one has ended. Not thread-safe.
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
#include "archive/writer/proof_ledger.h"
#include "archive/writer/survey.h"

namespace firn {

struct LostTables {
  std::vector<ArchivedFile> missing{};
  std::vector<ArchivedFile> damaged{};
};
// Compares names and sizes. Takes at most one listing for each file, or for 1,000 objects. An
// object that is offline counts as damaged.
Result<LostTables> FindUnlistedTables(ArchiveStore& store, std::vector<ArchivedFile> files);

// What the writer believes the store to have.
struct ProofSubject {
  const ArchiveManifest& manifest;
  std::uint64_t pieces_end = 0;  // The base's run ends before this piece.
  std::set<std::string> cold_tables{};
  bool has_seen_tables = false;  // This open has listed or uploaded each table of the base.
};

struct ProofFindings {
  std::optional<Error> loss{};  // Names the first object that keeps a restore from working.
  bool is_unfinished = false;   // Nothing is proved yet, and the next proof continues the check.
  LostTables tables{};
  bool is_log_broken = false;
  std::uint64_t stray_log_end = 0;  // Pieces of an earlier open have returned, and end before this.
  std::uint64_t lost_manifest = 0;  // The newest manifest that the history lacks, or 0.
  // The last manifest of a history that the store lacked at the claim, and now has again.
  std::optional<ArchiveManifest> returned_history{};
};

class ArchiveProof {
 public:
  using Time = std::chrono::nanoseconds;
  struct Dependencies {
    const ArchiveSetup& setup;
    ArchiveStore& store;
    RecordFile& record;
    LedgerFile& ledger;
    Authorship authorship;
    std::function<std::uint64_t()> log_end;  // Returns the number of this writer's next piece.
    std::function<bool()> is_closing;        // Shortens the reading of a sample.
    std::function<Result<void>()> proceed;   // An error ends all reading.
  };
  explicit ArchiveProof(Dependencies uses);

  // Starts a full check, for a loss that was found elsewhere.
  void DemandFullCheck();
  // Takes the objects that reads of cold tables have found lost. The next proof reads the new ones
  // first, and is due at once.
  void NoteSuspects(std::set<std::string> objects);
  // Between proofs, it looks for one manifest now and then, to notice an emptied store early.
  bool IsDue(const ArchiveManifest& newest);
  // Returns the time at which IsDue must next be called.
  Time due_at() const;
  // An error means that the store has not answered, or that another writer has taken over.
  Result<ProofFindings> Run(const ProofSubject& subject);

 private:
  enum class Stage : std::uint8_t {
    kOpening,  // The first proof is due. It may rely on what the claim has just seen.
    kDue,      // A proof is due that asks the store about everything.
    kProved,   // The last proof has succeeded, and the next is not due yet.
  };

  Result<void> Check(const ProofSubject& subject);
  void CheckDataKeys();
  Result<void> CheckEnds(const ArchiveManifest& manifest);
  Result<void> ListTables(const ArchiveBase& base);
  Result<void> ListLog(const ProofSubject& subject);
  void ChooseObjects(const ProofSubject& subject);
  Result<void> ListHistory(const ArchiveManifest& manifest);
  Result<void> FindReturnedHistory(const ArchiveManifest& manifest);
  Result<void> ReadTables(const ArchiveBase& base);
  Result<void> ReadPieces();
  bool ShouldStopReading(std::uint64_t bytes) const;
  void NoteSuccess(const ProofSubject& subject);
  void NoteLoss(const std::string& object, const std::string& what);

  // Whether a full check is owed or a table is suspect, so that all due objects must be read.
  bool is_in_doubt() const { return !notes().damaged.empty(); }
  ProofNotes& notes() const { return uses_.record.current.proof; }
  ProofLedger& ledger() const { return uses_.ledger.current; }
  const Clock& clock() const { return uses_.setup.scheduler->clock(); }

  const Dependencies uses_;
  Stage stage_ = Stage::kOpening;
  ProofFindings findings_;
  std::set<std::string> suspects_;  // The last argument of NoteSuspects.
  std::uint64_t demanded_checks_ = 0;
  Time sample_due_at_;
  Time glanced_at_{0};
  std::uint64_t manifest_at_glance_ = 0;
};

}  // namespace firn
