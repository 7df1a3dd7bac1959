// SPDX-License-Identifier: Apache-2.0
#include "db/version/table_file.h"

#include <utility>

#include "base/check.h"

namespace firn {

namespace {

TableMeta Narrowed(TableMeta meta, std::string consumed_below) {
  meta.consumed_below = std::move(consumed_below);
  return meta;
}

}  // namespace

TableFile::TableFile(const std::shared_ptr<const TableFile>& table, std::string consumed_below)
    : meta_(Narrowed(table->meta_, std::move(consumed_below))),
      directory_(table->directory_),
      original_(table->original_ != nullptr ? table->original_ : table),
      state_(table->state_) {}

TableFile::~TableFile() {
  if (original_ != nullptr) {
    return;
  }
  if (opened() != nullptr || partitioned() != nullptr) {
    MutexLock lock(state_->mutex);
    directory_->RemoveResident(state_->table.resident_bytes());
  }
  if (state_->is_removed.load(std::memory_order_relaxed)) {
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
    MutexLock lock(state_->mutex);
    if (state_->table.whole != nullptr) {
      return state_->table.whole;
    }
    if (std::shared_ptr<const Table> table = state_->lent.lock()) {
      return table;
    }
  }
  FIRN_TRY_ASSIGN(TableSections sections, ReadSections());
  std::shared_ptr<const Table> table = Table::Make(std::move(sections));
  MutexLock lock(state_->mutex);
  state_->lent = table;
  return table;
}

Result<TableSections> TableFile::ReadSections() const {
  FIRN_TRY_ASSIGN(TableSections sections, directory_->ReadSections(meta_.name));
  const table_format::Description& description = sections.source->description;
  FIRN_TRY(CheckOpened(description.creation, description.properties));
  return sections;
}

Result<Found> TableFile::Find(const Lookup& lookup, ReadContext& read_context) const {
  if (opened() == nullptr && partitioned() == nullptr) {
    FIRN_TRY(read_context.PrepareForDisk());
    FIRN_TRY(OpenForReads());
  }
  TableReadTrace unused;
  const Table* const whole = opened();
  return whole != nullptr ? whole->Find(lookup, read_context, unused)
                          : partitioned()->Find(lookup, read_context, unused);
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
    MutexLock lock(state_->mutex);
    if (state_->table.whole != nullptr || state_->table.partitioned != nullptr) {
      return {};
    }
    state_->table = std::move(table);
    state_->opened.store(state_->table.whole.get(), std::memory_order_release);
    state_->partitioned.store(state_->table.partitioned.get(), std::memory_order_release);
  }
  directory_->AddResident(bytes);  // It may have to evict.
  return {};
}

TableSample TableFile::ReadDiskSample(std::size_t entries_max) const {
  TableSample sample = ReadSample().value_or(TableSample{});
  sample.WeighByDiskSpace(static_cast<double>(data_bytes() - meta_.bytes()) /
                          static_cast<double>(meta_.properties.separated_bytes() + 1));
  while (sample.entries.size() > entries_max) {
    sample.Halve();
  }
  return sample;
}

}  // namespace firn
