// SPDX-License-Identifier: Apache-2.0
#include "db/version/table_directory.h"

#include <functional>
#include <utility>

#include "base/check.h"

namespace firn {

namespace {

// A version lists the table, so its file must exist.
Error MissingAsCorruption(const Error& error, const std::string& path) {
  return error.code == ErrorCode::kNotFound ? Error{ErrorCode::kCorruption, path + ": missing"}
                                            : error;
}

// Records the damage that a failed read of the only copy points at, and returns the error.
Error NoteLocalFailure(const DamageListener& note, Error error,
                       const std::function<Result<void>()>& retry) {
  if (error.code == ErrorCode::kCorruption) {
    note(error);
  } else if (error.code == ErrorCode::kIo) {  // One failure may be transient.
    if (const Result<void> again = retry(); !again && IndicatesDamage(again.error())) {
      note(again.error());
    }
  }
  return error;
}

}  // namespace

TableDirectory::TableDirectory(std::shared_ptr<FileSystem> files, std::string directory,
                               std::shared_ptr<BlockCache> cache, std::shared_ptr<TableTier> tier,
                               std::shared_ptr<Alarm> housekeeping)
    : housekeeping_(std::move(housekeeping)),
      files_(std::move(files)),
      directory_(std::move(directory)),
      cache_(std::move(cache)),
      tier_(std::move(tier)),
      whole_bytes_max_(cache_ == nullptr ? 0 : cache_->capacity() / 6) {
  if (tier_ != nullptr) {
    tier_->Attach(files_, damage_);
  }
}

Result<std::shared_ptr<const ReadableFile>> TableDirectory::OpenFile(const TableName& name) const {
  if (tier_ != nullptr) {
    return tier_->Open(name);
  }
  FIRN_TRY_ASSIGN(std::shared_ptr<const ReadableFile> file, files_->OpenReadable(PathOf(name)));
  return file;
}

Result<TableInput> TableDirectory::OpenInput(const TableName& name) const {
  DamageListener note = [damage = damage_, number = name.number](const Error& error) {
    damage->NoteTable(number, error);
  };
  const Result<std::shared_ptr<const ReadableFile>> opened = OpenFile(name);
  if (!opened) {
    return NoteLocalFailure(note, MissingAsCorruption(opened.error(), PathOf(name)),
                            [&]() -> Result<void> {
                              FIRN_TRY(OpenFile(name));
                              return {};
                            });
  }
  // Cached partitions may keep the input beyond the life of the database.
  Refetch refetch = [weak = std::weak_ptr(tier_), name, path = PathOf(name), file = *opened, note](
                        const Error& error, const CheckedRead& read) -> Result<void> {
    const Error damage = MissingAsCorruption(error, path);
    const std::shared_ptr<TableTier> tier = weak.lock();
    return tier != nullptr && tier->PlaceOf(name) != TablePlace::kLocal
               ? tier->FetchAgain(name, damage, read)
               : NoteLocalFailure(note, damage, [&] { return read(*file); });
  };
  return TableInput{.name = Describe(name),
                    .file = *opened,
                    .refetch = std::move(refetch),
                    .on_damage = std::move(note),
                    .creation = tier_ != nullptr ? std::optional(name.number.value) : std::nullopt};
}

void TableDirectory::NoteDamage(const TableName& name, const Error& error) const {
  if (tier_ == nullptr || !tier_->Heal(name, error)) {
    damage_->NoteTable(name.number, error);
  }
}

Result<void> TableDirectory::Delete(const TableName& name) const {
  return tier_ != nullptr ? tier_->Delete(name) : files_->Delete(PathOf(name));
}

// Only estimates use a sample, so its damage is left to other readers.
Result<TableSample> TableDirectory::ReadSample(const TableName& name) const {
  FIRN_TRY_ASSIGN(std::shared_ptr<const ReadableFile> file, OpenFile(name));
  return ReadTableSample({Describe(name), std::move(file)});
}

Result<TableSections> TableDirectory::ReadSections(const TableName& name) const {
  FIRN_TRY_ASSIGN(const TableInput input, OpenInput(name));
  return ReadTableSections(input, cache_);
}

Result<void> TableDirectory::ReadBlobOrdinals(const TableName& name, BlobFileId blob_file,
                                              std::vector<std::uint32_t>& ordinals) const {
  FIRN_TRY_ASSIGN(const TableInput input, OpenInput(name));
  return firn::ReadBlobOrdinals(input, blob_file, ordinals);
}

Result<std::shared_ptr<const Table>> TableDirectory::Open(const TableName& name) const {
  FIRN_TRY_ASSIGN(TableSections sections, ReadSections(name));
  return Table::Make(std::move(sections));
}

Result<OpenTable> TableDirectory::OpenForReads(const TableName& name) const {
  // These levels hold most of a large database, but each of their tables serves few reads.
  constexpr int kDeepLevel = 3;
  FIRN_TRY_ASSIGN(TableSections sections, ReadSections(name));
  const std::size_t bytes_max =
      name.birth_level < kDeepLevel ? whole_bytes_max_ : whole_bytes_max_ / 2;
  // Phrase tables have a limit of their own.
  if (cache_->resident_bytes() + sections.memory_bytes() <=
      bytes_max + cache_->phrases().memory_bytes()) {
    return OpenTable{.whole = Table::Make(std::move(sections)), .partitioned = nullptr};
  }
  return OpenTable{.whole = nullptr,
                   .partitioned = std::make_shared<const PartitionedTable>(sections)};
}

void TableDirectory::DeleteLater(const TableName& name) {
  MutexLock lock(mutex_);
  noted_.push_back(name);
  housekeeping_->Wake();
}

Result<void> TableDirectory::DeleteNoted() {
  std::vector<TableName> names;
  {
    MutexLock lock(mutex_);
    names.swap(noted_);
  }
  Result<void> first_error;
  for (const TableName& name : names) {
    Result<void> deleted = Delete(name);
    if (deleted) {
      continue;
    }
    if (deleted.error().code != ErrorCode::kNotFound) {
      MutexLock lock(mutex_);
      refused_.push_back(name);
    }
    if (first_error) {
      first_error = std::move(deleted);
    }
  }
  return first_error;
}

Result<void> TableDirectory::DeleteRefused() {
  {
    MutexLock lock(mutex_);
    noted_.insert(noted_.end(), refused_.begin(), refused_.end());
    refused_.clear();
  }
  return DeleteNoted();
}

std::size_t TableDirectory::refused() const {
  MutexLock lock(mutex_);
  return refused_.size();
}

}  // namespace firn
