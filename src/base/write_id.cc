// SPDX-License-Identifier: Apache-2.0
#include "base/write_id.h"

#include <algorithm>
#include <charconv>
#include <cstddef>

#include "base/text/hex.h"

namespace firn {
namespace {

constexpr std::string_view kWriteIdLabel = "; write ID ";

// Removes the last field and its dash. Returns 0 if it is no number.
std::uint64_t TakeLastField(std::string_view& text, int base) {
  const std::size_t dash = text.rfind('-');
  const std::string_view field = dash == std::string_view::npos ? text : text.substr(dash + 1);
  text = text.substr(0, dash == std::string_view::npos ? 0 : dash);
  std::uint64_t number = 0;
  std::from_chars(field.data(), field.data() + field.size(), number, base);
  return number;
}

}  // namespace

std::string FormatWriteId(const WriteId& id) {
  return (id.cluster == 0 && !id.index ? "" : text::HexNumber(id.cluster, 16) + "-") +
         std::to_string(id.session) + "-" + std::to_string(id.sequence) +
         (id.index ? "-" + std::to_string(*id.index) : "");
}

Result<WriteId> ParseWriteId(std::string_view text) {
  std::string_view rest = text;
  WriteId id;
  if (std::ranges::count(text, '-') == 3) {
    id.index = static_cast<std::uint32_t>(TakeLastField(rest, 10));
  }
  id.sequence = TakeLastField(rest, 10);
  id.session = TakeLastField(rest, 10);
  id.cluster = TakeLastField(rest, 16);
  if (id.session == 0 || id.sequence == 0 || FormatWriteId(id) != text) {
    return Error{ErrorCode::kInvalidArgument,
                 "this is not a write ID: pass the one from the error of an unknown outcome, such "
                 "as 7301948226513920-42"};
  }
  return id;
}

std::string WithWriteId(std::string context, const WriteId& id) {
  return context.append(kWriteIdLabel).append(FormatWriteId(id));
}

std::string WithWriteIndex(std::string_view context, std::uint32_t index) {
  return std::string(context.substr(0, context.rfind('-') + 1)) + std::to_string(index);
}

std::string_view FindWriteId(std::string_view context) {
  const std::size_t label = context.rfind(kWriteIdLabel);
  if (label == std::string_view::npos) {
    return {};
  }
  context.remove_prefix(label + kWriteIdLabel.size());
  const std::string_view id = context.substr(0, context.find_first_not_of("0123456789abcdef-"));
  return ParseWriteId(id) ? id : std::string_view();
}

}  // namespace firn
