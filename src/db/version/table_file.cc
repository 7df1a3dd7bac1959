// SPDX-License-Identifier: Apache-2.0
#include "db/version/table_file.h"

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
  Error error = std::move(sections).error();
  if (error.code == ErrorCode::kNotFound) {  // A version lists the table, so its file must exist.
    error = {ErrorCode::kCorruption, PathOf(name) + ": missing"};
  }
  if (error.code == ErrorCode::kCorruption) {
    note(error);
  } else if (error.code == ErrorCode::kIo) {  // One failure may be transient.
    const Result<TableSections> again = ReadTableSections(*files_, PathOf(name), cache_);
    if (!again && IndicatesDamage(again.error())) {
      note(again.error());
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

TableFile::~TableFile() {
  if (opened() != nullptr || partitioned() != nullptr) {
    MutexLock lock(mutex_);
    directory_->RemoveResident(table_.resident_bytes());
  }
  if (removed_.load(std::memory_order_relaxed)) {
    directory_->DeleteLater(meta_.name);
    directory_->damage().ForgetTable(meta_.name.number);
  }
}

Result<void> CheckIdentity(const TableMeta& meta, std::uint64_t creation,
                           const TableProperties& properties) {
  if (creation == meta.name.number.value && properties == meta.properties) {
    return {};
  }
  const auto describe = [](std::uint64_t number, const TableProperties& about) {
    return "number " + std::to_string(number) + " with " + std::to_string(about.entry_count) +
           " entries and sequences " + std::to_string(about.smallest_sequence.value) + " to " +
           std::to_string(about.largest_sequence.value);
  };
  return Error{ErrorCode::kCorruption, "table " + Describe(meta.name) + ": the file contains " +
                                           describe(creation, properties) +
                                           ", the manifest expects " +
                                           describe(meta.name.number.value, meta.properties)};
}

Result<void> TableFile::CheckOpened(std::uint64_t creation,
                                    const TableProperties& properties) const {
  Result<void> checked = CheckIdentity(meta_, creation, properties);
  if (!checked) {
    directory_->damage().NoteTable(meta_.name.number, checked.error());
  }
  return checked;
}

Result<std::shared_ptr<const Table>> TableFile::Open() const {
  {
    MutexLock lock(mutex_);
    if (table_.whole != nullptr) {
      return table_.whole;
    }
  }
  FIRN_TRY_ASSIGN(std::shared_ptr<const Table> table, directory_->Open(meta_.name));
  FIRN_TRY(CheckOpened(table->creation(), table->properties()));
  return table;
}

Result<void> TableFile::OpenForReads() const {
  if (opened() != nullptr || partitioned() != nullptr) {
    return {};
  }
  // Outside the lock, since it reads the disk: two threads may both open, and one copy is dropped.
  FIRN_TRY_ASSIGN(OpenTable table, directory_->OpenForReads(meta_.name));
  return Adopt(std::move(table));
}

Result<void> TableFile::Adopt(OpenTable table) const {
  FIRN_TRY(table.whole != nullptr
               ? CheckOpened(table.whole->creation(), table.whole->properties())
               : CheckOpened(table.partitioned->creation(), table.partitioned->properties()));
  const std::size_t bytes = table.resident_bytes();
  {
    MutexLock lock(mutex_);
    if (table_.whole != nullptr || table_.partitioned != nullptr) {
      return {};
    }
    table_ = std::move(table);
    opened_.store(table_.whole.get(), std::memory_order_release);
    partitioned_.store(table_.partitioned.get(), std::memory_order_release);
  }
  directory_->AddResident(bytes);  // It may have to evict.
  return {};
}

}  // namespace firn
