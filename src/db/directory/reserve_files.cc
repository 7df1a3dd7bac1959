// SPDX-License-Identifier: Apache-2.0
#include "db/directory/reserve_files.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/descriptor_shortage.h"
#include "db/directory/directory.h"

namespace firn {
namespace {

bool HasLeadingZero(std::string_view name) {
  const std::string_view number = name.substr(kReserveFilePrefix.size());
  return number.size() > 1 && number.front() == '0';
}

}  // namespace

ReserveFiles::ReserveFiles(std::shared_ptr<FileSystem> files, std::string directory,
                           const Layout& layout)
    : files_(std::move(files)), directory_(std::move(directory)), layout_(layout) {}

std::string ReserveFiles::PathOf(std::size_t index) const {
  return JoinPath(directory_, std::string(kReserveFilePrefix) +
                                  (layout_.has_leading_zero ? "0" : "") + std::to_string(index));
}

std::uint64_t ReserveFiles::BytesOf(std::size_t index) const {
  return layout_.first_bytes << std::min(index, layout_.doublings);
}

void ReserveFiles::Adopt() {
  MutexLock lock(mutex_);
  while (!is_complete()) {
    const auto file = files_->OpenReadable(PathOf(count_));
    if (!file || (*file)->Size().value_or(0) < BytesOf(count_)) {
      break;
    }
    held_bytes_ += BytesOf(count_++);
  }
}

Result<bool> ReserveFiles::GrowTo(std::uint64_t bytes) {
  MutexLock lock(mutex_);
  const std::size_t count_before = count_;
  bool is_created = true;
  while (is_created && held_bytes_ < bytes && !is_complete() && retries_in_flight_ == 0 &&
         files_->FreeBytes(directory_).value_or(0) >= BytesOf(count_) + layout_.headroom_bytes) {
    is_created = CreateNext();
  }
  if (layout_.is_synced && count_ > count_before) {
    FIRN_TRY(files_->SyncDirectory(directory_));
  }
  return is_created;
}

// A file that a crash or a failure left behind is replaced.
bool ReserveFiles::CreateNext() {
  const std::string path = PathOf(count_);
  const auto create = [&] { return files_->CreateLog(path, BytesOf(count_), WalAppend::kWrite); };
  auto file = create();
  if (!file && file.error().code == ErrorCode::kAlreadyExists && files_->Delete(path)) {
    file = create();
  }
  if (!file || (layout_.is_synced && !(*file)->Sync())) {
    static_cast<void>(files_->Delete(path));
    return false;
  }
  held_bytes_ += BytesOf(count_++);
  return true;
}

void ReserveFiles::DeleteLast() {
  held_bytes_ -= BytesOf(--count_);
  static_cast<void>(files_->Delete(PathOf(count_)));
}

void ReserveFiles::ShrinkTo(std::uint64_t bytes) {
  MutexLock lock(mutex_);
  while (count_ > 0 && held_bytes_ - BytesOf(count_ - 1) >= bytes) {
    DeleteLast();
  }
}

bool ReserveFiles::Release() {
  MutexLock lock(mutex_);
  bool has_deleted = false;
  for (const std::string& name : files_->List(directory_).value_or(std::vector<std::string>())) {
    if (IsReserveFileName(name) && HasLeadingZero(name) == layout_.has_leading_zero) {
      has_deleted |= files_->Delete(JoinPath(directory_, name)).has_value();
    }
  }
  if (!has_deleted) {
    return false;
  }
  count_ = 0;
  held_bytes_ = 0;
  return true;
}

bool ReserveFiles::ReleaseOneFor(const Error& error) {
  MutexLock lock(mutex_);
  if (error.code != ErrorCode::kNoSpace || IsOutOfDescriptors(error) || count_ == 0) {
    return false;
  }
  DeleteLast();
  return true;
}

}  // namespace firn
