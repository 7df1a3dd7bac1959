// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/archive_proof.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

#include "archive/format/log_piece.h"
#include "archive/format/object_file.h"
#include "base/check.h"
#include "base/mutex.h"
#include "sstable/block_checker.h"

namespace firn {

Result<LostTables> FindUnlistedTables(ArchiveStore& store, std::vector<ArchivedFile> files) {
  constexpr std::size_t kListedObjects = 1000;
  std::ranges::sort(files, {}, &ArchivedFile::object);
  LostTables lost;
  std::vector<ObjectInfo> page;
  bool has_more = true;
  for (ArchivedFile& file : files) {
    if (has_more && (page.empty() || page.back().name < file.object)) {
      const std::string just_before = file.object.substr(0, file.object.size() - 1);
      FIRN_TRY_ASSIGN(page, store.List(kTablesPrefix, just_before, kListedObjects));
      has_more = page.size() == kListedObjects;
    }
    const auto found = std::ranges::lower_bound(page, file.object, {}, &ObjectInfo::name);
    if (found == page.end() || found->name != file.object) {
      lost.missing.push_back(std::move(file));
    } else if (found->bytes != file.bytes) {
      lost.damaged.push_back(std::move(file));
    }
  }
  return lost;
}

ArchiveProof::ArchiveProof(Dependencies uses) : uses_(std::move(uses)) {
  const std::chrono::milliseconds interval = uses_.setup.pace.proof_interval;
  const auto age =
      uses_.setup.scheduler->clock().UnixNow() - uses_.record.current.proof.cold_read_at;
  full_proof_at_ = Now() + interval - (age.count() < 0 ? interval : std::min(age, interval));
}

bool ArchiveProof::IsDue(const ArchiveManifest& newest) {
  const ArchivePace& pace = uses_.setup.pace;
  if (Now() >= full_proof_at_) {
    is_due_ = reads_back_ = reads_cold_tables_ = true;
  }
  if (!is_due_ && Now() - glanced_at_ >= pace.mark_interval) {
    // The newest may have been written after the loss.
    is_due_ = !uses_.store.Get(ManifestObject(std::max(manifest_at_glance_, newest.horizon)), 0, 1);
    glanced_at_ = Now();
    manifest_at_glance_ = newest.number;
  }
  return is_due_;
}

ArchiveProof::Time ArchiveProof::due_at() const {
  return is_due_ ? Time(0) : std::min(full_proof_at_, glanced_at_ + uses_.setup.pace.mark_interval);
}

void ArchiveProof::NoteLoss(const std::string& object, const std::string& what) {
  if (!findings_.loss) {
    findings_.loss = uses_.store.At(object, {ErrorCode::kCorruption, what});
  }
}

Result<ProofFindings> ArchiveProof::Run(const ProofSubject& subject) {
  findings_ = {};
  const Result<void> checked = [&]() -> Result<void> {
    FIRN_TRY(CheckEnds(subject.manifest));
    FIRN_TRY(uses_.store.CheckConditionalPuts());
    FIRN_TRY(CheckHistory(subject.manifest));
    FIRN_TRY(CheckTables(subject));
    return CheckLog(subject);
  }();
  if (!findings_.loss) {
    FIRN_TRY(checked);
    NoteSuccess(subject);
    return std::move(findings_);
  }
  reads_back_ = true;  // The proof after the repair covers what an error has left out.
  for (const ArchivedFile& file : findings_.tables.damaged) {
    uses_.record.current.proof.damaged.insert(file.object);
  }
  static_cast<void>(uses_.record.Store());  // The next base or Close retries.
  return std::move(findings_);
}

void ArchiveProof::NoteSuccess(const ProofSubject& subject) {
  is_due_ = reads_back_ = false;
  glanced_at_ = Now();
  manifest_at_glance_ = subject.manifest.number;
  ProofNotes& notes = uses_.record.current.proof;
  notes.damaged.clear();
  if (std::exchange(reads_cold_tables_, false) && !uses_.is_closing()) {
    full_proof_at_ = Now() + uses_.setup.pace.proof_interval;
    notes.cold_read_at = uses_.setup.scheduler->clock().UnixNow();
  }
}

// A restore starts from the newest manifest, and reads up to the last piece.
Result<void> ArchiveProof::CheckEnds(const ArchiveManifest& manifest) {
  FIRN_TRY_ASSIGN(const ArchiveSurvey survey, SurveyOwnArchive(uses_.store, uses_.authorship));
  const std::uint64_t newest = std::max(manifest.number, survey.newest_manifest);
  if (!survey.manifest || survey.manifest->number != newest) {
    NoteLoss(ManifestObject(newest), survey.newest_manifest < newest ? "missing" : "damaged");
  } else if (survey.manifest->writer != manifest.writer) {
    NoteLoss(ManifestObject(newest), "left by an earlier open");
  }
  const bool is_own = survey.last_piece && survey.last_piece->writer == manifest.writer;
  if (!is_own && survey.log_end > uses_.log_end()) {
    findings_.stray_log_end = survey.log_end;
    NoteLoss(PieceObject(survey.log_end - 1), "left by an earlier open");
  }
  return {};
}

Result<void> ArchiveProof::CheckHistory(const ArchiveManifest& manifest) {
  const std::uint64_t first = std::max(manifest.horizon, manifest.runs.front().first_manifest);
  FIRN_TRY_ASSIGN(std::vector<std::uint64_t> listed,
                  ListManifests(uses_.store, first, manifest.number));
  std::uint64_t expected = manifest.number;
  for (; !listed.empty() && listed.back() == expected; listed.pop_back()) {
    --expected;
  }
  findings_.lost_manifest = expected >= first ? expected : 0;
  if (manifest.horizon > 0 || first <= 2) {  // Manifest 1 never has a base.
    return {};
  }
  if (auto earlier = NewestIntactManifest(uses_.store, 1, first - 1); !HasDamage(earlier)) {
    FIRN_TRY(earlier);
    if (earlier->database_id == manifest.database_id &&
        earlier->base->pieces_end <= manifest.runs.front().id) {
      findings_.returned_history = *std::move(earlier);
    }
  }
  return {};
}

Result<void> ArchiveProof::CheckTables(const ProofSubject& subject) {
  const std::vector<ArchivedFile>& files = subject.manifest.base->files;
  std::set<std::string> suspects = uses_.record.current.proof.damaged;
  suspects.insert(subject.lost_objects.begin(), subject.lost_objects.end());
  LostTables& lost = findings_.tables;
  FIRN_TRY_ASSIGN(lost, FindUnlistedTables(uses_.store, files));
  std::map<std::string, const ArchivedFile*> listed;
  for (const ArchivedFile& file : files) {
    if (reads_cold_tables_ || suspects.contains(file.object) ||
        !subject.cold_tables.contains(file.name)) {
      listed[file.object] = &file;
    }
  }
  for (const ArchivedFile& file : lost.missing) {
    NoteLoss(file.object, "missing");
    listed.erase(file.object);
  }
  for (const ArchivedFile& file : lost.damaged) {
    NoteLoss(file.object, "does not have " + std::to_string(file.bytes) + " bytes");
    listed.erase(file.object);
  }
  const ObjectCheck check = [&](const ObjectInfo& object) {
    const ArchivedFile& file = *listed.at(object.name);
    return CheckTableChecksums(InputOf(file, ObjectFile(uses_.store, file)));
  };
  std::vector<ObjectInfo> objects;
  for (const auto& [object, file] : listed) {
    if (!suspects.contains(object)) {
      objects.push_back({object, file->bytes});
    } else if (const Result<void> checked = check({object}); HasDamage(checked)) {
      NoteLoss(object, "damaged");
      lost.damaged.push_back(*file);
    } else {
      FIRN_TRY(checked);
    }
  }
  FIRN_TRY_ASSIGN(const std::set<std::string> damaged,
                  ReadBack(std::move(objects), tables_, check));
  for (const std::string& object : damaged) {
    lost.damaged.push_back(*listed.at(object));
  }
  return {};
}

Result<void> ArchiveProof::CheckLog(const ProofSubject& subject) {
  // Without the last piece, a restore cannot tell where the log ends.
  const std::uint64_t first = std::min(subject.manifest.base->first_piece, subject.pieces_end - 1);
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> listed,
                  uses_.store.List(kLogPrefix, PieceObject(first - 1)));
  std::vector<ObjectInfo> pieces;
  for (std::uint64_t number = first; number < subject.pieces_end; ++number) {
    const auto found = std::ranges::equal_range(listed, PieceObject(number), {}, &ObjectInfo::name);
    if (found.empty()) {
      NoteLoss(PieceObject(number), "missing");
      findings_.is_log_broken = true;
      return {};
    }
    pieces.push_back(found.front());
  }
  FIRN_TRY_ASSIGN(
      const std::set<std::string> damaged,
      ReadBack(std::move(pieces), pieces_, [this](const ObjectInfo& piece) -> Result<void> {
        FIRN_TRY_ASSIGN(const std::string bytes, uses_.store.Get(piece.name));
        return CheckWholePiece(bytes, NumberAfter(kLogPrefix, piece.name));
      }));
  findings_.is_log_broken = !damaged.empty();
  return {};
}

Result<std::set<std::string>> ArchiveProof::ReadBack(std::vector<ObjectInfo> objects,
                                                     Rotation& rotation, const ObjectCheck& check) {
  std::set<std::string> damaged;
  if (!reads_back_ || objects.empty()) {
    return damaged;
  }
  // Each open starts somewhere else, so that many short ones cover everything too.
  const auto random = static_cast<std::ptrdiff_t>(uses_.authorship.writers.back() % objects.size());
  std::ranges::rotate(
      objects, rotation.last_read.empty()
                   ? objects.begin() + random
                   : std::ranges::lower_bound(objects, rotation.last_read, {}, &ObjectInfo::name));
  std::ranges::reverse(objects);
  const std::uint64_t budget = uses_.setup.pace.read_back_bytes;
  std::uint64_t spent = rotation.overdraft;
  std::size_t count = 0;
  for (; count < objects.size() && spent < budget; ++count) {
    spent += objects[count].bytes;
  }
  // A piece is read whole, so several large ones at a time would exceed the memory budget.
  const bool has_large_piece = std::ranges::any_of(objects, [](const ObjectInfo& object) {
    return object.name.starts_with(kLogPrefix) && object.bytes > (1 << 20);
  });
  Mutex mutex;
  const auto read = [&](std::size_t index) -> Result<void> {
    if (Result<void> checked = uses_.is_closing() ? Result<void>() : check(objects[index]);
        !HasDamage(checked)) {
      return checked;
    }
    MutexLock lock(mutex);
    damaged.insert(objects[index].name);
    return {};
  };
  FIRN_TRY(TransferInBackground(*uses_.setup.scheduler, count, read,
                                has_large_piece ? 0 : kBackgroundHelpersMax));
  rotation = {.last_read = count > 0 ? objects[count - 1].name : rotation.last_read,
              .overdraft = spent - std::min(spent, budget)};
  if (!damaged.empty()) {
    NoteLoss(*damaged.begin(), "damaged");
  }
  return damaged;
}

}  // namespace firn
