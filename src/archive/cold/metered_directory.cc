// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/metered_directory.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"

namespace firn {

class MeteredDirectory::Appendable final : public AppendableFile {
 public:
  Appendable(std::shared_ptr<MeteredDirectory> meter, std::string path,
             std::unique_ptr<AppendableFile> file)
      : meter_(std::move(meter)), path_(std::move(path)), file_(std::move(file)) {}

  Result<void> Append(std::string_view bytes) override {
    size_ += bytes.size();
    meter_->NoteSize(path_, size_);
    return file_->Append(bytes);
  }
  Result<void> Close() override { return file_->Close(); }
  Result<void> Sync() override { return file_->Sync(); }
  void ReleaseDescriptor() override { file_->ReleaseDescriptor(); }

 private:
  const std::shared_ptr<MeteredDirectory> meter_;
  const std::string path_;
  const std::unique_ptr<AppendableFile> file_;
  std::uint64_t size_ = 0;
};

class MeteredDirectory::Slotted final : public SlottedFile {
 public:
  Slotted(std::shared_ptr<MeteredDirectory> meter, std::string path,
          std::unique_ptr<SlottedFile> file)
      : meter_(std::move(meter)), path_(std::move(path)), file_(std::move(file)) {}

  Result<void> Write(std::uint64_t offset, std::string_view bytes) override {
    meter_->NoteSize(path_, offset + bytes.size());
    return file_->Write(offset, bytes);
  }
  Result<void> Sync() override { return file_->Sync(); }
  void ReleaseDescriptor() override { file_->ReleaseDescriptor(); }

 private:
  const std::shared_ptr<MeteredDirectory> meter_;
  const std::string path_;
  const std::unique_ptr<SlottedFile> file_;
};

void MeteredDirectory::Start(std::vector<std::string> backlog_prefixes,
                             std::function<void(const Sizes& sizes)> on_growth) {
  backlog_prefixes_ = std::move(backlog_prefixes);
  on_growth_ = std::move(on_growth);
  for (const std::string& name : List(directory_).value_or(std::vector<std::string>())) {
    if (name != kLockFileName) {  // Closing it could release the lock.
      MeasureFile(JoinPath(directory_, name));
    }
  }
}

MeteredDirectory::Sizes MeteredDirectory::sizes() const {
  MutexLock lock(mutex_);
  return totals_;
}

bool MeteredDirectory::IsBacklog(const std::string& path) const {
  const std::string_view name = std::string_view(path).substr(prefix_.size());
  return std::ranges::any_of(backlog_prefixes_,
                             [name](const auto& it) { return name.starts_with(it); });
}

bool MeteredDirectory::Covers(const std::string& path) const {
  return path.starts_with(prefix_) && path.find('/', prefix_.size()) == std::string::npos;
}

void MeteredDirectory::MeasureFile(const std::string& path) {
  if (const auto file = OpenReadable(path)) {
    NoteSize(path, (*file)->Size().value_or(0));
  }
}

void MeteredDirectory::NoteSize(const std::string& path, std::uint64_t bytes_min) {
  constexpr std::uint64_t kDiskBlockBytes = 4096;
  if (!Covers(path)) {
    return;
  }
  {
    MutexLock lock(mutex_);
    std::uint64_t& size = sizes_[path];
    if (size >= bytes_min) {
      return;
    }
    const std::uint64_t rounded =
        (bytes_min + kDiskBlockBytes - 1) / kDiskBlockBytes * kDiskBlockBytes;
    const std::uint64_t growth = rounded - std::exchange(size, rounded);
    totals_.all += growth;
    totals_.backlog += IsBacklog(path) ? growth : 0;
  }
  if (on_growth_) {
    on_growth_(sizes());
  }
}

void MeteredDirectory::NoteDeleted(const std::string& path) {
  MutexLock lock(mutex_);
  if (const auto file = sizes_.extract(path)) {
    totals_.all -= file.mapped();
    totals_.backlog -= IsBacklog(path) ? file.mapped() : 0;
  }
}

Result<std::unique_ptr<AppendableFile>> MeteredDirectory::CreateAppendable(
    const std::string& path) {
  FIRN_TRY_ASSIGN(auto file, base().CreateAppendable(path));
  return std::unique_ptr<AppendableFile>(
      std::make_unique<Appendable>(shared_from_this(), path, std::move(file)));
}

Result<std::unique_ptr<SlottedFile>> MeteredDirectory::OpenSlotted(const std::string& path) {
  FIRN_TRY_ASSIGN(auto file, base().OpenSlotted(path));
  return std::unique_ptr<SlottedFile>(
      std::make_unique<Slotted>(shared_from_this(), path, std::move(file)));
}

Result<std::unique_ptr<LogFile>> MeteredDirectory::CreateLog(const std::string& path,
                                                             std::uint64_t capacity,
                                                             WalAppend mode) {
  auto file = base().CreateLog(path, capacity, mode);
  if (file) {
    NoteSize(path, capacity);
  }
  return file;
}

// After a failure, the caller deletes the old segment.
Result<std::unique_ptr<LogFile>> MeteredDirectory::RecycleLog(const std::string& from,
                                                              const std::string& path,
                                                              std::uint64_t capacity,
                                                              WalAppend mode) {
  auto file = base().RecycleLog(from, path, capacity, mode);
  if (file) {
    NoteDeleted(from);
    NoteSize(path, capacity);
  }
  return file;
}

Result<void> MeteredDirectory::Delete(const std::string& path) {
  Result<void> deleted = base().Delete(path);
  if (deleted || deleted.error().code == ErrorCode::kNotFound) {
    NoteDeleted(path);
  }
  return deleted;
}

Result<void> MeteredDirectory::Link(const std::string& from, const std::string& to) {
  FIRN_TRY(base().Link(from, to));
  if (Covers(to)) {
    MeasureFile(to);
  }
  return {};
}

}  // namespace firn
