// SPDX-License-Identifier: Apache-2.0
#include "db/version/table_directory.h"

#include <utility>

#include "base/check.h"

namespace firn {

Result<TableSections> TableDirectory::ReadSections(const TableName& name) const {
  const DamageListener note = [damage = damage_, number = name.number](const Error& error) {
    damage->NoteTable(number, error);
  };
  Result<TableSections> sections = ReadTableSections(*files_, PathOf(name), cache_, note);
  if (sections) {
    return sections;
  }
  return NoteFailure(name, std::move(sections).error(), [&]() -> Result<void> {
    FIRN_TRY(ReadTableSections(*files_, PathOf(name), cache_));
    return {};
  });
}

Result<void> TableDirectory::ReadBlobOrdinals(const TableName& name, BlobFileId blob_file,
                                              std::vector<std::uint32_t>& ordinals) const {
  const auto read = [&] {
    return firn::ReadBlobOrdinals(*files_, PathOf(name), blob_file, ordinals);
  };
  Result<void> first = read();
  return first ? first : NoteFailure(name, std::move(first).error(), read);
}

// Records the damage that a failed read points at, and returns the error to report.
Error TableDirectory::NoteFailure(const TableName& name, Error error,
                                  const std::function<Result<void>()>& retry) const {
  if (error.code == ErrorCode::kNotFound) {  // A version lists the table, so its file must exist.
    error = {ErrorCode::kCorruption, PathOf(name) + ": missing"};
  }
  if (error.code == ErrorCode::kCorruption) {
    damage_->NoteTable(name.number, error);
  } else if (error.code == ErrorCode::kIo) {  // One failure may be transient.
    if (const Result<void> again = retry(); !again && IndicatesDamage(again.error())) {
      damage_->NoteTable(name.number, again.error());
    }
  }
  return error;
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
  if (cache_->resident_bytes() + sections.memory_bytes() <= bytes_max) {
    return OpenTable{.whole = Table::Make(std::move(sections)), .partitioned = nullptr};
  }
  return OpenTable{.whole = nullptr,
                   .partitioned = std::make_shared<const PartitionedTable>(sections)};
}

void TableDirectory::DeleteLater(const TableName& name) {
  MutexLock lock(mutex_);
  noted_.push_back(name);
}

Result<void> TableDirectory::DeleteNoted() {
  std::vector<TableName> names;
  {
    MutexLock lock(mutex_);
    names.swap(noted_);
  }
  Result<void> first_error;
  for (const TableName& name : names) {
    Result<void> deleted = files_->Delete(PathOf(name));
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
