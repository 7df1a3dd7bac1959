// SPDX-License-Identifier: Apache-2.0
#include "cli/common/input.h"

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"

namespace firn::cli {

namespace {

Error CannotRead(const std::string& name) {
  return {errno == ENOENT ? ErrorCode::kNotFound : ErrorCode::kIo,
          name + ": " + std::generic_category().message(errno)};
}

Result<std::string> ReadAll(const std::string& name, std::FILE* file) {
  std::string bytes;
  char buffer[65536];
  while (const std::size_t count = std::fread(buffer, 1, sizeof buffer, file)) {
    bytes.append(buffer, count);
    if (bytes.size() > kInputBytesMax) {
      return Error{ErrorCode::kInvalidArgument,
                   name + ": more than " + std::to_string(kInputBytesMax) + " bytes"};
    }
  }
  if (std::ferror(file) != 0) {
    return CannotRead(name);
  }
  return bytes;
}

// Fits the largest value with every byte escaped as \xNN.
constexpr std::size_t kLineBytesMax = 4 * kInputBytesMax;

bool IsStandardInput(const std::string& path) { return path.empty() || path == "-"; }

}  // namespace

Result<std::string> ReadInput(const std::string& path, std::FILE* standard_input) {
  if (IsStandardInput(path)) {
    return ReadAll("standard input", standard_input);
  }
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rb"),
                                                             std::fclose);
  return file ? ReadAll(path, file.get()) : CannotRead(path);
}

Result<InputLines> InputLines::Open(const std::string& path, std::FILE* standard_input) {
  if (IsStandardInput(path)) {
    return InputLines("standard input", File(standard_input, [](std::FILE*) { return 0; }));
  }
  File file(std::fopen(path.c_str(), "rb"), std::fclose);
  if (!file) {
    return CannotRead(path);
  }
  return InputLines(path, std::move(file));
}

Result<std::string> InputLines::ReadLine() {
  std::string line;
  for (int byte = 0; byte != '\n' && (byte = ::getc_unlocked(file_.get())) != EOF;) {
    line += static_cast<char>(byte);
    if (line.size() > kLineBytesMax) {
      return Error{ErrorCode::kInvalidArgument, name_ + ": line too long"};
    }
  }
  if (std::ferror(file_.get()) != 0) {
    return CannotRead(name_);
  }
  return line;
}

Result<std::string> InputLines::ReadDecodedLine() {
  if (!decoded_) {
    FIRN_TRY_ASSIGN(std::string line, ReadLine());
    if (!std::exchange(is_at_start_, false) || *ByteOrderMarkOf(line).encoding == '\0') {
      return line;
    }
    FIRN_TRY_ASSIGN(const std::string rest, ReadAll(name_, file_.get()));
    FIRN_TRY_ASSIGN(std::string text, DecodeSavedText(line + rest, name_));
    decoded_ = std::move(text);
  }
  const std::size_t start = decoded_offset_;
  const std::size_t end = decoded_->find('\n', start);
  decoded_offset_ = end == std::string::npos ? decoded_->size() : end + 1;
  return decoded_->substr(start, decoded_offset_ - start);
}

Result<std::optional<std::string>> InputLines::Next() {
  FIRN_TRY_ASSIGN(std::string line, ReadDecodedLine());
  if (line.empty()) {
    return std::optional<std::string>();
  }
  if (line.ends_with('\n')) {
    line.pop_back();
  } else {
    may_be_truncated_ = std::ftell(file_.get()) < 0;
  }
  while (line.starts_with(kByteOrderMark)) {  // An empty file may consist of its mark.
    line.erase(0, kByteOrderMark.size());
  }
  return std::optional(std::move(line));
}

}  // namespace firn::cli
