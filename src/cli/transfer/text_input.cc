// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/text_input.h"

#include <algorithm>
#include <cstring>

#include "base/check.h"
#include "base/saved_text.h"
#include "cli/transfer/record.h"
#include "firn/limits.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kReadBytes = std::size_t{128} << 10;
// JSON takes up to six bytes for one.
constexpr std::size_t kRowBytesMax = 6 * (kValueBytesMax + 3 * kKeyBytesMax);

}  // namespace

Result<TextInput> TextInput::Open(std::string name, ByteSource source, const std::string& encoding,
                                  std::size_t memory_bytes) {
  Result<ByteSource> bytes = Decompressed(std::move(source), memory_bytes);
  Result<ByteSource> text = bytes ? AsUtf8(*std::move(bytes), encoding) : bytes.error();
  if (!text) {
    const bool is_content = text.error().code == ErrorCode::kInvalidArgument;
    return is_content ? BadInput(name + ": " + text.error().context) : text.error();
  }
  return TextInput(std::move(name), *std::move(text));
}

Result<void> TextInput::ReadMore() {
  const std::size_t kept = end_ - begin_;
  if (kept > kRowBytesMax) {
    return Locate(BadInput("the row is longer than " + std::to_string(kRowBytesMax >> 20) +
                           " MiB: look for an unclosed quote"));
  }
  std::memmove(buffer_.data(), buffer_.data() + begin_, kept);
  begin_ = 0;
  end_ = kept;
  const std::size_t wanted = std::min(2 * kept, kRowBytesMax) + 1;
  buffer_.resize(std::max(buffer_.size(), wanted + kReadBytes + kPaddingBytes));
  while (end_ < wanted && !reaches_end_) {
    const Result<std::size_t> count = source_({buffer_.data() + end_, kReadBytes});
    if (!count) {
      Consume(end_, CountLineEnds(text()));
      return Locate(count.error());
    }
    end_ += *count;
    reaches_end_ = *count == 0;
  }
  std::memset(buffer_.data() + end_, 0, kPaddingBytes);
  return {};
}

Result<void> TextInput::Fill(std::size_t bytes) {
  while (text().size() < bytes && !reaches_end_) {
    FIRN_TRY(ReadMore());
  }
  return {};
}

Result<void> TextInput::SkipLine() {
  while (text().find_first_of("\r\n") == std::string_view::npos && !reaches_end_) {
    FIRN_TRY(ReadMore());
  }
  const std::size_t length = std::min(text().find_first_of("\r\n"), text().size());
  FIRN_TRY(Fill(length + 2));
  const std::string_view end = text().substr(length, 2);
  Consume(length + (end == "\r\n" ? 2 : end.empty() ? 0 : 1), 1);
  return {};
}

bool TextInput::SkipMarks() {
  const std::size_t before = begin_;
  while (text().starts_with(kByteOrderMark)) {
    begin_ += kByteOrderMark.size();
  }
  return begin_ > before;
}

std::string TextInput::Where(std::uint64_t line) const {
  return Origin{.file = name_, .line = line}.Describe() + ": ";
}

Error TextInput::Locate(Error error) const {
  if (error.code == ErrorCode::kInvalidArgument) {
    error.context.insert(0, Where(line_));
  }
  return error;
}

std::uint64_t CountLineEnds(std::string_view text) {
  std::uint64_t count = 0;
  char before = '\0';
  for (const char c : text) {
    count += c == '\r' || (c == '\n' && before != '\r') ? 1 : 0;
    before = c;
  }
  return count;
}

}  // namespace firn::transfer
