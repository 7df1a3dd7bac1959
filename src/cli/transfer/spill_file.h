// SPDX-License-Identifier: Apache-2.0
//
// A temporary file without a name, so that even kill -9 frees its space. FileSystem has no such
// files. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::transfer {

struct Extent {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

class SpillFile {
 public:
  // The file is created at the first write.
  explicit SpillFile(std::string directory) : directory_(std::move(directory)) {}

  Result<void> Append(std::string_view bytes);
  // Returns the bytes that were appended since the last call, which can then be read.
  Result<Extent> EndExtent();
  Result<void> Read(std::uint64_t offset, char* out, std::size_t length) const;
  // Frees the space, if the file system can.
  void Discard(Extent extent) const;

 private:
  Result<void> Create();
  Result<void> Write(std::string_view bytes);
  Error Failure(const char* operation, int error_number) const;

  std::string directory_;
  posix::Descriptor file_;
  std::string buffer_;
  Extent open_;
};

// Reads an extent from start to end.
class SpillReader {
 public:
  SpillReader(const SpillFile& file, Extent extent, std::size_t buffer_bytes)
      : file_(&file), unread_(extent), buffer_bytes_(buffer_bytes) {}

  bool done() const { return at_ == buffer_.size() && unread_.begin == unread_.end; }
  // The result is valid until the next call. If it exceeds the buffer, it is put in `overflow`.
  Result<std::string_view> Read(std::size_t length, std::string& overflow);

 private:
  const SpillFile* file_;
  Extent unread_;
  std::size_t buffer_bytes_;
  std::string buffer_;
  std::size_t at_ = 0;
};

}  // namespace firn::transfer
