// SPDX-License-Identifier: Apache-2.0
//
// Turns text that a person has saved into UTF-8. A byte order mark names the encoding, such as the
// UTF-16 of Windows PowerShell. Text without a mark is UTF-8, unless the user names an encoding.
// Nothing is guessed from the content. Values and binary keys must never pass through here.
//
// Everything is inline so that libfirn, which reads no such text, does not link iconv.
#pragma once

#include <iconv.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>

#include "firn/result.h"

namespace firn {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

struct ByteOrderMark {
  std::string_view bytes;
  const char* encoding;  // The name for iconv. Empty for UTF-8, which needs no conversion.
};

// UTF-32LE comes before UTF-16LE, whose mark is a prefix of its own.
inline constexpr ByteOrderMark kByteOrderMarks[] = {{kByteOrderMark, ""},
                                                    {{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                                                    {{"\0\0\xfe\xff", 4}, "UTF-32BE"},
                                                    {"\xff\xfe", "UTF-16LE"},
                                                    {"\xfe\xff", "UTF-16BE"}};

// Returns the mark with which `text` starts. Both of its fields are empty if there is none.
inline ByteOrderMark ByteOrderMarkOf(std::string_view text) {
  for (const ByteOrderMark& mark : kByteOrderMarks) {
    if (text.starts_with(mark.bytes)) {
      return mark;
    }
  }
  return {"", ""};
}

// Converts a stream to UTF-8. Not thread-safe.
class TextDecoder {
 public:
  // Returns nullopt if the system's iconv does not know the encoding.
  static std::optional<TextDecoder> Open(const std::string& encoding) {
    iconv_t converter = iconv_open("UTF-8", encoding.c_str());
    if (converter == reinterpret_cast<iconv_t>(-1)) {
      return std::nullopt;
    }
    return TextDecoder(converter);
  }

  // Converts whole characters while they fit, and advances both arguments. Returns false if `in`
  // then starts with bytes that are invalid in the encoding.
  bool Convert(std::string_view& in, std::span<char>& out) {
    char* from = const_cast<char*>(in.data());
    std::size_t from_left = in.size();
    const bool is_valid = in.empty() || CallIconv(&from, &from_left, out);
    in.remove_prefix(in.size() - from_left);
    return is_valid;
  }

  // Ends the stream. Some encodings hold a letter back until it is clear that no accent follows.
  void Flush(std::span<char>& out) { CallIconv(nullptr, nullptr, out); }

 private:
  explicit TextDecoder(iconv_t converter) : converter_(converter, iconv_close) {}

  bool CallIconv(char** from, std::size_t* from_left, std::span<char>& out) {
    char* to = out.data();
    std::size_t to_left = out.size();
    const std::size_t status = iconv(converter_.get(), from, from_left, &to, &to_left);
    out = out.last(to_left);
    return status != static_cast<std::size_t>(-1) || errno != EILSEQ;
  }

  std::unique_ptr<std::remove_pointer_t<iconv_t>, int (*)(iconv_t)> converter_;
};

// Returns a whole text as UTF-8, without its byte order mark. Text that needs no conversion is not
// validated. Fails with kInvalidArgument, which quotes `name` but nothing of the text.
inline Result<std::string> DecodeSavedText(std::string_view bytes, const std::string& name) {
  const ByteOrderMark mark = ByteOrderMarkOf(bytes);
  const std::string encoding = mark.encoding;
  bytes.remove_prefix(mark.bytes.size());
  if (encoding.empty()) {
    return std::string(bytes);
  }
  std::optional<TextDecoder> decoder = TextDecoder::Open(encoding);
  std::string text(2 * bytes.size(), '\0');  // Two bytes of UTF-16 become at most three.
  std::span<char> rest(text);
  if (!decoder || !decoder->Convert(bytes, rest) || !bytes.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 name + " has the byte order mark of " + encoding + ", but " +
                     (decoder ? "is not valid in that encoding" : "iconv lacks that encoding") +
                     ": save it as UTF-8"};
  }
  text.resize(text.size() - rest.size());
  return text;
}

}  // namespace firn
