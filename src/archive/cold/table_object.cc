// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/table_object.h"

#include <algorithm>
#include <utility>

#include "archive/format/object_file.h"
#include "base/check.h"

namespace firn {

// An outage does not hide where the object is damaged, but the time of the loss starts again.
Error TableObject::NoteFailure(Error error, FileRange range) {
  const bool is_lost = error.code == ErrorCode::kCorruption;
  MutexLock lock(mutex_);
  if (is_lost || !failure_) {
    failed_range_ = range;
  }
  lost_since_ = is_lost ? std::optional(lost_since_.value_or(clock_.Now())) : std::nullopt;
  failure_ = error;
  tending_.Wake();
  return error;
}

Result<std::string> TableObject::Get(FileRange range) {
  Result<std::string> bytes =
      store_->GetExactly(file_.object, range.begin, range.end - range.begin);
  if (!bytes) {
    return NoteFailure(bytes.error(), range);
  }
  return bytes;
}

Result<FileRange> TableObject::Read(const CheckedRead& read) {
  const ObjectFile object(*store_, file_, /*window_bytes=*/0);
  const Result<void> result = read(object);
  if (result) {
    return object.last_read();
  }
  return object.has_failed() || result.error().code == ErrorCode::kCorruption
             ? NoteFailure(object.Locate(result.error()), object.last_read())
             : result.error();
}

Result<void> TableObject::Check(FileRange range) {
  FIRN_TRY(Read([this, range](const ReadableFile& object) {
    return CheckTableChecksums(InputOf(file_, object), range);
  }));
  return {};
}

Result<void> TableObject::Recheck() {
  FileRange range;
  {
    MutexLock lock(mutex_);
    if (!failure_) {
      return {};
    }
    range = failed_range_;
  }
  FIRN_TRY(Check(range));
  MutexLock lock(mutex_);
  failure_.reset();
  lost_since_.reset();
  return {};
}

std::optional<Error> TableObject::failure() const {
  MutexLock lock(mutex_);
  return failure_;
}

std::chrono::nanoseconds TableObject::LostFor() const {
  using std::chrono::nanoseconds;
  MutexLock lock(mutex_);
  return lost_since_ ? std::max(nanoseconds(1), clock_.Now() - *lost_since_) : nanoseconds(0);
}

}  // namespace firn
