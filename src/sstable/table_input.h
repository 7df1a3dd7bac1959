// SPDX-License-Identifier: Apache-2.0
//
// The file that a table is read from, and what its readers do when they find it damaged.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// Whether an error from opening or reading a file that must exist points at the file, rather than
// at a lack of descriptors or memory.
inline bool IndicatesDamage(const Error& error) {
  return error.code == ErrorCode::kCorruption || error.code == ErrorCode::kIo ||
         error.code == ErrorCode::kNotFound;
}

// Called on a reader's thread when it finds a table corrupt in spite of its checksums.
using DamageListener = std::function<void(const Error& error)>;

// Reads a part of a table from `file`, and checks it.
using CheckedRead = std::function<Result<void>(const ReadableFile& file)>;

// Takes a read that failed with `damage`: an error of the file, or a wrong checksum. Repeats it on
// another copy of the table, or records the damage.
using Refetch = std::function<Result<void>(const Error& damage, const CheckedRead& read)>;

struct TableInput {
  std::string name;  // For errors.
  std::shared_ptr<const ReadableFile> file;
  // The rest is optional.
  Refetch refetch{};
  DamageListener on_damage{};
  std::optional<std::uint64_t> creation{};  // A file with another number counts as damaged.

  // For a caller that keeps `file` alive.
  static TableInput Borrowing(std::string name, const ReadableFile& file) {
    return {std::move(name), {std::shared_ptr<void>(), &file}};
  }
  // Names the table by the last component of `path`.
  static Result<TableInput> Open(FileSystem& files, const std::string& path) {
    FIRN_TRY_ASSIGN(std::shared_ptr<const ReadableFile> opened, files.OpenReadable(path));
    return TableInput{path.substr(path.rfind('/') + 1), std::move(opened)};
  }

  Result<void> ReadAgain(const Error& error, const CheckedRead& read) const {
    return refetch && IndicatesDamage(error) ? refetch(error, read) : error;
  }
  Result<void> Read(const CheckedRead& read) const {
    const Result<void> first = read(*file);
    return first ? first : ReadAgain(first.error(), read);
  }
};

}  // namespace firn
