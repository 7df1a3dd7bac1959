// SPDX-License-Identifier: Apache-2.0
//
// The duties that work with the newest manifest: proofs, bases, loans and collections. They take
// turns on one lane, so that none sees the manifest change in the middle of a step. Proofs and
// collections write no manifest themselves, but request a base. Not thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>

#include "archive/writer/archive_proof.h"
#include "archive/writer/base_uploader.h"
#include "archive/writer/claim.h"
#include "archive/writer/garbage.h"
#include "archive/writer/loans.h"
#include "archive/writer/writer_state.h"

namespace firn {

class BaseLane {
 public:
  struct Triggers {
    std::function<void()> run_again;
    std::function<void()> upload_log;
  };
  BaseLane(WriterState& state, Triggers triggers);

  // Call before the writer enters the role kWriting.
  void Start(Claimed claimed);
  // Runs one step of each duty that is due.
  void Run();
  // When the next proof or collection is due, as of the last call of Run. Any thread may call this.
  std::chrono::nanoseconds due_at() const { return due_at_; }
  Loans& loans() { return loans_; }

 private:
  // Returns whether it has committed a base, or copied some borrowed tables.
  Result<bool> RunBase();
  Result<bool> StartBase();  // Returns whether it has captured a tree and uploaded its tables.
  void RunProof();
  Result<void> CheckBaseForLostBlocks();
  void Repair(const ProofFindings& findings);
  void InferLedger(const ArchiveManifest& manifest);
  void ResumeCollections();
  void RunCollection();

  WriterState& state_;
  const Triggers triggers_;
  const std::optional<CommonState> opened_state_;  // The claim removes this from the record.
  std::optional<LedgerFile> ledger_;               // Start creates these four.
  std::optional<RetentionClock> clock_;
  std::optional<BaseUploader> bases_;
  std::optional<ArchiveProof> proof_;
  GarbageCollector collector_;
  Loans loans_{state_, triggers_.run_again};
  std::atomic<std::chrono::nanoseconds> due_at_{};
};

}  // namespace firn
