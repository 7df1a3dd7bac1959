// SPDX-License-Identifier: Apache-2.0
//
// Uses nlohmann's SAX parser, which is iterative: nesting costs one bit per level and no thread
// stack. TreeBuilder skips whatever exceeds the limits, so that it still finds the envelope of an
// oversized message.
//
// Invalid Unicode aborts nlohmann's parser. Such a line is parsed again with the bad sequences
// replaced, only to find out where to send the error.
#include "cli/node/json_message.h"

#include <string>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/text/hex.h"
#include "base/utf8.h"
#include "cli/node/request.h"

namespace firn::node {

namespace {

// SAX handler that enforces the limits. The parser dictates the method names.
class TreeBuilder {
 public:
  explicit TreeBuilder(JsonValue& root) : root_(root) {}

  bool null() { return Add(nullptr); }
  bool boolean(bool value) { return Add(value); }
  bool number_integer(std::int64_t value) { return Add(value); }
  // The protocol's integers are signed.
  bool number_unsigned(std::uint64_t value) {
    return value > INT64_MAX ? Add(static_cast<double>(value)) : Add(value);
  }
  bool number_float(double value, const std::string&) { return Add(value); }
  bool string(std::string& value) { return Add(std::move(value)); }
  bool binary(const JsonValue::binary_t&) { return true; }  // Never occurs in JSON text.
  bool start_object(std::size_t) { return Open(JsonValue::value_t::object); }
  bool end_object() { return Close(); }
  bool start_array(std::size_t) { return Open(JsonValue::value_t::array); }
  bool end_array() { return Close(); }
  bool key(std::string& name) {
    name_ = std::move(name);
    return true;
  }

  bool parse_error(std::size_t position, const std::string&,
                   const JsonValue::exception& exception) {
    // "[json.exception.parse_error.101] parse error at line 1, column 5: syntax error while …"
    std::string_view reason = exception.what();
    const std::size_t prefix = reason.find(": ");
    reason.remove_prefix(prefix == std::string_view::npos ? 0 : prefix + 2);
    constexpr std::size_t kReasonBytesMax = 160;
    syntax_error =
        "not JSON at byte " + std::to_string(position) + ": " + Printable(reason, kReasonBytesMax);
    return false;
  }

  std::optional<std::string> fault;  // The first limit that was exceeded.
  std::string syntax_error;

 private:
  // Returns the slot for the next value, or null to skip it.
  JsonValue* NextSlot(bool is_container) {
    if (skipped_depth_ > 0) {
      return nullptr;
    }
    if (open_.empty()) {
      return &root_;
    }
    JsonValue& parent = *open_.back();
    if (parent.is_object() && parent.size() == kJsonFieldsMax) {
      return Skip("an object has more than " + std::to_string(kJsonFieldsMax) + " fields");
    }
    if (parent.contains(name_)) {
      return Skip("field " + Printable(name_) + " appears twice");
    }
    if (is_container && open_.size() == kJsonDepthMax) {
      return Skip("nested deeper than " + std::to_string(kJsonDepthMax));
    }
    if (++values_ > kJsonValuesMax) {
      return Skip("more than " + std::to_string(kJsonValuesMax) + " values");
    }
    return parent.is_object() ? &parent[name_] : &parent.emplace_back();
  }

  JsonValue* Skip(std::string reason) {
    if (!fault) {
      fault = std::move(reason);
    }
    return nullptr;
  }

  bool Add(JsonValue value) {
    if (JsonValue* slot = NextSlot(false)) {
      *slot = std::move(value);
    }
    return true;
  }

  bool Open(JsonValue::value_t type) {
    if (JsonValue* slot = NextSlot(true)) {
      *slot = JsonValue(type);
      open_.push_back(slot);
    } else {
      ++skipped_depth_;
    }
    return true;
  }

  bool Close() {
    if (skipped_depth_ > 0) {
      --skipped_depth_;
    } else {
      open_.pop_back();
    }
    return true;
  }

  JsonValue& root_;
  // The open containers. The pointers stay valid, because an array grows only after its previous
  // element is closed.
  std::vector<JsonValue*> open_;
  std::size_t skipped_depth_ = 0;
  std::size_t values_ = 0;
  std::string name_;  // Name of the next member.
};

Error Unanswerable(std::string reason) { return {ErrorCode::kInvalidArgument, std::move(reason)}; }

}  // namespace

const char* TypeName(const JsonValue& value) {
  return value.is_number_integer() ? "integer" : value.type_name();
}

namespace {

Result<JsonMessage> UnwrapEnvelope(JsonValue& root, const std::optional<std::string>& fault) {
  if (!root.is_object()) {
    return Unanswerable(std::string("expected a JSON object, got ") + TypeName(root));
  }
  const std::string suffix = fault ? " (" + *fault + ")" : "";
  const std::string_view source = Request(root).Text("src").value_or("");
  if (source.empty()) {
    return Unanswerable("no src to reply to" + suffix);
  }
  const Result<const JsonValue*> id = Request(root["body"]).Field("msg_id", "integer");
  if (!id) {
    return Unanswerable("no integer msg_id in the body" + suffix);
  }
  return JsonMessage{.source = std::string(source),
                     .destination = std::string(Request(root).Text("dest").value_or("")),
                     .id = (*id)->get<std::int64_t>(),
                     .body = std::move(root["body"]),
                     .fault = fault};
}

// Whether `text` starts with a \u escape of one of the 1,024 surrogates from `first`.
bool StartsWithSurrogate(std::string_view text, unsigned first) {
  std::uint64_t unit = 0;
  if (text.size() >= 6 && text.starts_with("\\u")) {
    unit = text::ParseHexNumber(text.substr(2, 4)).value_or(0);
  }
  return unit >= first && unit < first + 0x400;
}

// Advances past the escape sequence at `at`. Returns false if it is a lone surrogate.
bool SkipEscape(std::string_view line, std::size_t& at) {
  const bool is_high = StartsWithSurrogate(line.substr(at), 0xD800);
  if (!is_high && !StartsWithSurrogate(line.substr(at), 0xDC00)) {
    at += 2;  // The second character may be another backslash.
    return true;
  }
  const bool is_pair = is_high && StartsWithSurrogate(line.substr(at + 6), 0xDC00);
  at += is_pair ? 12 : 6;
  return is_pair;
}

// Copies a line, substituting U+FFFD for invalid Unicode. `fault` receives the first error.
std::string RepairUnicode(std::string_view line, std::optional<std::string>& fault) {
  std::string repaired;
  for (std::size_t at = 0; at < line.size();) {
    const std::size_t start = at;
    const bool is_escape = line[at] == '\\';
    const bool is_valid = is_escape ? SkipEscape(line, at) : TakeCodePoint(line, at).has_value();
    repaired += is_valid ? line.substr(start, at - start) : "\xEF\xBF\xBD";
    if (!is_valid && !fault) {
      fault = (is_escape ? "lone surrogate at byte " : "text is not UTF-8 at byte ") +
              std::to_string(start + 1);
    }
  }
  return repaired;
}

}  // namespace

Result<JsonMessage> ParseMessage(std::string_view line) {
  // The parser treats a NUL byte as the end of input.
  if (const std::size_t zero = line.find('\0'); zero != std::string_view::npos) {
    return Unanswerable("not JSON at byte " + std::to_string(zero + 1) + ": a zero byte");
  }
  JsonValue root;
  TreeBuilder tree(root);
  if (JsonValue::sax_parse(line, &tree)) {
    return UnwrapEnvelope(root, tree.fault);
  }
  TreeBuilder retry(root);
  const std::string repaired = RepairUnicode(line, retry.fault);
  if (!retry.fault || !JsonValue::sax_parse(std::string_view(repaired), &retry)) {
    return Unanswerable(tree.syntax_error);
  }
  return UnwrapEnvelope(root, retry.fault);
}

}  // namespace firn::node
