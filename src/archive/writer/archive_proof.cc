// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/archive_proof.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "archive/format/log_piece.h"
#include "archive/writer/read_back.h"
#include "base/check.h"
#include "base/hash.h"

namespace firn {
namespace {

constexpr std::size_t kListedObjects = 1000;

// An object that may be offline is listed with 0 bytes, and only a get can tell (archive_marks.h).
Result<bool> HasReadableBytes(ArchiveStore& store, const ObjectInfo& listed, std::uint64_t bytes) {
  if (listed.bytes > 0) {
    return listed.bytes == bytes;
  }
  const Result<std::string> last =
      store.GetExactly(listed.name, std::max<std::uint64_t>(bytes, 1) - 1, 1);
  if (!HasDamage(last)) {
    FIRN_TRY(last);
  }
  return last.has_value();
}

// Without the last piece, a restore cannot tell where the log ends.
std::uint64_t FirstNeededPiece(const ProofSubject& subject) {
  return std::min(subject.manifest.base->first_piece, subject.pieces_end - 1);
}

}  // namespace

Result<LostTables> FindUnlistedTables(ArchiveStore& store, std::vector<ArchivedFile> files) {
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
      continue;
    }
    FIRN_TRY_ASSIGN(const bool is_whole, HasReadableBytes(store, *found, file.bytes));
    if (!is_whole) {
      lost.damaged.push_back(std::move(file));
    }
  }
  return lost;
}

ArchiveProof::ArchiveProof(Dependencies uses)
    : uses_(std::move(uses)),
      sample_due_at_(DueAfter(clock(), ledger().sampled_at, uses_.setup.pace.proof_interval)) {}

void ArchiveProof::DemandFullCheck() {
  OweFullCheck(notes(), Mix64(uses_.authorship.writers.back(), ++demanded_checks_));
  static_cast<void>(uses_.record.Store());  // No base can repair the loss without storing it.
  stage_ = Stage::kDue;
}

void ArchiveProof::NoteSuspects(std::set<std::string> objects) {
  bool has_new = false;
  for (const std::string& object : objects) {
    if (!suspects_.contains(object) && notes().damaged.insert(object).second) {
      ledger().tables.entries.erase(object);  // Its reading starts over.
      has_new = true;
    }
  }
  suspects_ = std::move(objects);
  if (has_new) {
    uses_.ledger.Store();
    static_cast<void>(uses_.record.Store());  // The next base or Close retries.
    stage_ = Stage::kDue;
  }
}

bool ArchiveProof::IsDue(const ArchiveManifest& newest) {
  const Time now = clock().Now();
  if (now >= sample_due_at_) {
    stage_ = Stage::kDue;
  }
  if (stage_ == Stage::kProved && now - glanced_at_ >= uses_.setup.pace.mark_interval) {
    // It looks for an earlier manifest, because the newest may have been written after the loss.
    if (!uses_.store.Get(ManifestObject(std::max(manifest_at_glance_, newest.horizon)), 0, 1)) {
      stage_ = Stage::kDue;
      ledger().unlisted_manifest = newest.number;
    }
    glanced_at_ = clock().Now();
    manifest_at_glance_ = newest.number;
  }
  return stage_ != Stage::kProved;
}

ArchiveProof::Time ArchiveProof::due_at() const {
  return stage_ == Stage::kProved
             ? std::min(sample_due_at_, glanced_at_ + uses_.setup.pace.mark_interval)
             : Time(0);
}

// A running full check expects losses, and goes on. But the loss of an object that it has already
// found intact shows new harm, so it starts over.
void ArchiveProof::NoteLoss(const std::string& object, const std::string& what) {
  if (!findings_.loss) {
    findings_.loss = uses_.store.At(object, {ErrorCode::kCorruption, what});
  }
  const ReadQueue& queue = object.starts_with(kLogPrefix) ? ledger().pieces : ledger().tables;
  const bool has_passed = queue.entries.contains(object) && !queue.entries.at(object).is_due;
  if (const std::uint64_t owed = OwedFullCheck(notes());
      owed == 0 || (owed == ledger().full_check && has_passed)) {
    DemandFullCheck();
  }
}

Result<ProofFindings> ArchiveProof::Run(const ProofSubject& subject) {
  findings_ = {};
  const Result<void> checked = Check(subject);
  stage_ = Stage::kDue;
  if (findings_.loss) {  // The proof after the repair covers what an error has left out.
    for (const ArchivedFile& file : findings_.tables.damaged) {
      notes().damaged.insert(file.object);
    }
    static_cast<void>(uses_.record.Store());  // The next base or Close retries.
    return std::move(findings_);
  }
  FIRN_TRY(checked);
  findings_.is_unfinished = is_in_doubt() && ledger().HasDueObjects();
  if (!findings_.is_unfinished) {
    NoteSuccess(subject);
  }
  return std::move(findings_);
}

Result<void> ArchiveProof::Check(const ProofSubject& subject) {
  const ArchiveManifest& manifest = subject.manifest;
  CheckDataKeys();
  if (stage_ == Stage::kDue || !subject.has_seen_tables) {
    FIRN_TRY(CheckEnds(manifest));
    FIRN_TRY(uses_.store.CheckConditionalPuts());
    FIRN_TRY(ListTables(*manifest.base));
  }
  FIRN_TRY(FindReturnedHistory(manifest));
  const bool goes_deeper = stage_ == Stage::kDue || is_in_doubt() || ledger().HasDueObjects() ||
                           ledger().unlisted_manifest > 0;
  if (!goes_deeper) {
    const bool has_put_all_pieces = FirstNeededPiece(subject) >= manifest.epoch;
    return has_put_all_pieces ? Result<void>() : ListLog(subject);
  }
  FIRN_TRY(ListLog(subject));
  ChooseObjects(subject);
  FIRN_TRY(ListHistory(manifest));
  FIRN_TRY(ReadTables(*manifest.base));
  FIRN_TRY(ReadPieces());
  ledger().unlisted_manifest = 0;  // Only now is it certain that the findings are reported.
  uses_.ledger.Store();
  return {};
}

void ArchiveProof::NoteSuccess(const ProofSubject& subject) {
  const std::uint64_t owed = OwedFullCheck(notes());
  FIRN_INVARIANT("I-A25", owed == 0 || (owed == ledger().full_check && !ledger().HasDueObjects()));
  stage_ = Stage::kProved;
  glanced_at_ = clock().Now();
  manifest_at_glance_ = subject.manifest.number;
  if (is_in_doubt()) {
    notes().damaged.clear();
    static_cast<void>(uses_.record.Store());  // The next base or Close retries.
  }
}

// After a rotation, old tables need another data key than the manifest that the claim has read.
// Only reading them tells which tables a lost key has taken along.
void ArchiveProof::CheckDataKeys() {
  std::set<std::string> keys = uses_.store.DataKeyIds();
  if (keys == ledger().data_keys) {
    return;
  }
  if (!std::ranges::includes(keys, ledger().data_keys)) {
    DemandFullCheck();
  }
  ledger().data_keys = std::move(keys);
  uses_.ledger.Store();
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

Result<void> ArchiveProof::ListTables(const ArchiveBase& base) {
  FIRN_TRY_ASSIGN(findings_.tables, FindUnlistedTables(uses_.store, base.files));
  for (const ArchivedFile& file : findings_.tables.missing) {
    NoteLoss(file.object, "missing");
  }
  for (const ArchivedFile& file : findings_.tables.damaged) {
    NoteLoss(file.object,
             "does not have " + std::to_string(file.bytes) + " bytes, or is in Glacier");
  }
  return {};
}

Result<void> ArchiveProof::ListLog(const ProofSubject& subject) {
  const std::uint64_t first = FirstNeededPiece(subject);
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> listed,
                  uses_.store.List(kLogPrefix, PieceObject(first - 1)));
  // The next piece may be this writer's put in flight. A later one is another writer's.
  if (stage_ == Stage::kOpening && !listed.empty() &&
      listed.back().name > PieceObject(uses_.log_end())) {
    FIRN_TRY(CheckEnds(subject.manifest));
  }
  std::vector<ObjectInfo> pieces;
  for (std::uint64_t number = first; number < subject.pieces_end; ++number) {
    const auto found = std::ranges::equal_range(listed, PieceObject(number), {}, &ObjectInfo::name);
    FIRN_TRY_ASSIGN(
        const bool is_readable,
        found.empty() ? false : HasReadableBytes(uses_.store, found[0], found[0].bytes));
    if (!is_readable) {
      NoteLoss(PieceObject(number), found.empty() ? "missing" : "is empty, or in Glacier");
      findings_.is_log_broken = true;
    }
    pieces.push_back(found.empty() ? ObjectInfo{PieceObject(number)} : found.front());
  }
  ledger().pieces.SetObjects(pieces);
  return {};
}

// A full check covers the objects that are needed when it begins. Later uploads are trusted as
// usual, because the check of a busy database would otherwise never end.
void ArchiveProof::ChooseObjects(const ProofSubject& subject) {
  const ArchivePace& pace = uses_.setup.pace;
  const Time now = clock().Now();
  // The first start of a directory, as after a restore, does not wait for its cold tables.
  const bool skips_cold_tables = ledger().sampled_at.count() == 0 &&
                                 clock().UnixNow() - notes().cold_read_at < pace.proof_interval;
  std::vector<ObjectInfo> tables;
  std::set<std::string> skipped;
  for (const ArchivedFile& file : subject.manifest.base->files) {
    tables.push_back({file.object, file.bytes});
    if (skips_cold_tables && subject.cold_tables.contains(file.name)) {
      skipped.insert(file.object);
    }
  }
  std::ranges::sort(tables, {}, &ObjectInfo::name);  // The oldest comes first.
  ledger().tables.SetObjects(tables);
  if (const std::uint64_t owed = OwedFullCheck(notes()); owed != 0 && owed != ledger().full_check) {
    ledger().tables.ChooseAll();
    ledger().pieces.ChooseAll();
    ledger().full_check = owed;
    ledger().unlisted_manifest = subject.manifest.number;
  }
  if (now >= sample_due_at_) {
    ledger().tables.ChooseSample(pace.read_back_bytes, skipped);
    ledger().pieces.ChooseSample(pace.read_back_bytes);
    ledger().unlisted_manifest = subject.manifest.number;
    ledger().sampled_at = clock().UnixNow();
    notes().cold_read_at = skips_cold_tables ? notes().cold_read_at : ledger().sampled_at;
    sample_due_at_ = now + pace.proof_interval;
  }
  for (auto& [object, entry] : ledger().tables.entries) {
    entry.is_due |= notes().damaged.contains(object);
  }
}

// Goes from new manifests to old ones. A week of short jobs leaves many pages of them.
Result<void> ArchiveProof::ListHistory(const ArchiveManifest& manifest) {
  const std::uint64_t first = std::max(manifest.horizon, manifest.runs.front().first_manifest);
  std::uint64_t expected = std::min(ledger().unlisted_manifest, manifest.number);
  if (expected == 0) {
    return {};
  }
  while (expected >= first && findings_.lost_manifest == 0) {
    if (std::exchange(ledger().unlisted_manifest, expected) != expected) {
      uses_.ledger.Store();
    }
    const std::uint64_t oldest =
        expected - std::min<std::uint64_t>(expected - first, kListedObjects - 1);
    FIRN_TRY_ASSIGN(std::vector<std::uint64_t> listed,
                    ListManifests(uses_.store, oldest, expected));
    for (; !listed.empty() && listed.back() == expected; listed.pop_back()) {
      --expected;
    }
    findings_.lost_manifest = expected >= oldest ? expected : 0;
  }
  return {};
}

// Every open looks, because a user who has put the manifests back then restarts the writer. Only an
// archive that lacks its beginning pays for that, with two requests.
Result<void> ArchiveProof::FindReturnedHistory(const ArchiveManifest& manifest) {
  const std::uint64_t first = manifest.runs.front().first_manifest;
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

Result<void> ArchiveProof::ReadTables(const ArchiveBase& base) {
  const auto& entries = ledger().tables.entries;
  std::set<std::string> unlisted;
  for (const auto* files : {&findings_.tables.missing, &findings_.tables.damaged}) {
    for (const ArchivedFile& file : *files) {
      unlisted.insert(file.object);
    }
  }
  std::vector<ArchivedFile> due = base.files;
  std::erase_if(due, [&](const ArchivedFile& file) {
    return !entries.at(file.object).is_due || unlisted.contains(file.object);
  });
  std::ranges::sort(due, {}, [&](const ArchivedFile& file) {
    return std::pair(!notes().damaged.contains(file.object), entries.at(file.object).turn);
  });
  std::set<std::string> damaged;
  Result<void> read = ReadBack(uses_.store, *uses_.setup.scheduler, uses_.ledger,
                               std::bind_front(&ArchiveProof::ShouldStopReading, this), damaged)
                          .ReadTables(due);
  for (const ArchivedFile& file : due) {
    if (damaged.contains(file.object)) {
      NoteLoss(file.object, "damaged");
      findings_.tables.damaged.push_back(file);
    } else if (!entries.at(file.object).is_due) {
      notes().damaged.erase(file.object);
    }
  }
  return read;
}

Result<void> ArchiveProof::ReadPieces() {
  if (findings_.is_log_broken) {
    return {};  // The repair starts a run that needs none of them.
  }
  std::set<std::string> damaged;
  Result<void> read = ReadBack(uses_.store, *uses_.setup.scheduler, uses_.ledger,
                               std::bind_front(&ArchiveProof::ShouldStopReading, this), damaged)
                          .ReadPieces();
  if (!damaged.empty()) {
    NoteLoss(*damaged.begin(), "damaged");
    findings_.is_log_broken = true;
  }
  return read;
}

// A full check may take hours, so it lets bases run between its parts. Close leaves a sample to the
// next open, but first reads a little: a job that closes at once must also cover all in the end.
bool ArchiveProof::ShouldStopReading(std::uint64_t bytes) const {
  constexpr std::uint64_t kBytesMin = 1 << 20;
  if (!uses_.proceed()) {
    return true;
  }
  return bytes >= kBytesMin &&
         (is_in_doubt() ? bytes >= uses_.setup.pace.read_back_bytes : uses_.is_closing());
}

}  // namespace firn
