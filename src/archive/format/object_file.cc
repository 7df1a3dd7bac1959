// SPDX-License-Identifier: Apache-2.0
#include "archive/format/object_file.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

Result<std::size_t> ObjectFile::Read(std::uint64_t offset, std::span<char> out) const {
  const std::uint64_t end = std::min(offset + out.size(), file_.bytes);
  if (offset >= end) {
    return std::size_t{0};
  }
  last_read_ = {offset, end};
  if (offset < begin_ || end > begin_ + window_.size()) {
    // The tail is read backward.
    const std::uint64_t begin = std::min(offset, file_.bytes - file_.tail_bytes);
    const std::uint64_t to = std::max(end, std::min(offset + window_bytes_, file_.bytes));
    std::string().swap(window_);
    Result<std::string> fetched = store_.GetExactly(file_.object, begin, to - begin);
    has_failed_ = !fetched;
    FIRN_TRY_ASSIGN(window_, std::move(fetched));
    begin_ = begin;
  }
  return window_.copy(out.data(), end - offset, offset - begin_);
}

}  // namespace firn
