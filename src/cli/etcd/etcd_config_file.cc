// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd/etcd_config_file.h"

#include <yaml.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/list_items.h"
#include "base/text/ascii.h"
#include "cli/etcd/etcd_flag_table.h"
#include "cli/etcd/go_flag_values.h"
#include "env/text_file.h"

namespace firn::cli {

namespace {

// Helm prints a large integer as a float, such as 8.589934592e+09.
std::string PlainText(const std::string& text) {
  constexpr double kExactMax = 0x1p53;
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.contains("e+") && error == std::errc() && end == text.data() + text.size() &&
      std::abs(number) <= kExactMax && number == std::trunc(number)) {
    return std::to_string(static_cast<std::int64_t>(number));
  }
  return IsAmong(text, "~ null Null NULL") ? "" : text;
}

std::span<const int> ItemsOf(const yaml_node_t& list) {
  return {list.data.sequence.items.start, list.data.sequence.items.top};
}

// Returns a scalar, or a list of scalars joined by commas.
std::optional<std::string> YamlText(yaml_document_t& document, int index, bool may_be_list) {
  const yaml_node_t& node = *yaml_document_get_node(&document, index);
  if (node.type == YAML_SCALAR_NODE) {
    const std::string text(reinterpret_cast<const char*>(node.data.scalar.value),
                           node.data.scalar.length);
    return node.data.scalar.style == YAML_PLAIN_SCALAR_STYLE ? PlainText(text) : text;
  }
  if (node.type != YAML_SEQUENCE_NODE || !may_be_list) {
    return std::nullopt;
  }
  std::string list;
  for (const int item : ItemsOf(node)) {
    const std::optional<std::string> text = YamlText(document, item, false);
    if (!text) {
      return std::nullopt;
    }
    list += (list.empty() ? "" : ",") + *text;
  }
  return list;
}

// With another tag than !!null, "null" is text for etcd. libyaml gives !!str to every scalar
// without a tag, so only the extent of the node shows that one, and an anchor looks the same.
bool MayHaveTaggedNull(yaml_document_t& document, int index) {
  const auto is_one = [&document](int item) {
    const yaml_node_t& node = *yaml_document_get_node(&document, item);
    return YamlText(document, item, false) == "" && node.data.scalar.length > 0 &&
           node.end_mark.index - node.start_mark.index > node.data.scalar.length &&
           std::string_view(reinterpret_cast<const char*>(node.tag)) != YAML_NULL_TAG;
  };
  const yaml_node_t& value = *yaml_document_get_node(&document, index);
  return value.type == YAML_SEQUENCE_NODE ? std::ranges::any_of(ItemsOf(value), is_one)
                                          : is_one(index);
}

// The node of each value by its key.
using Mapping = std::map<std::string, int>;

// Adds the keys that are still missing. As in etcd, a later key wins, also one that "<<" merges
// in, but in a list of merged mappings the earlier one does. `seen` ends cycles.
Result<void> ReadMapping(yaml_document_t& document, int index, std::set<int>& seen, Mapping& keys) {
  const yaml_node_t& node = *yaml_document_get_node(&document, index);
  if (node.type != YAML_MAPPING_NODE) {
    return BadFlag("expected a YAML mapping");
  }
  if (!seen.insert(index).second) {
    return {};
  }
  const std::span pairs(node.data.mapping.pairs.start, node.data.mapping.pairs.top);
  for (auto pair = pairs.rbegin(); pair != pairs.rend(); ++pair) {
    const std::string key = YamlText(document, pair->key, false).value_or("");
    const yaml_node_t& value = *yaml_document_get_node(&document, pair->value);
    if (key != "<<" || yaml_document_get_node(&document, pair->key)->data.scalar.style !=
                           YAML_PLAIN_SCALAR_STYLE) {
      keys.emplace(key, pair->value);
    } else if (value.type != YAML_SEQUENCE_NODE) {
      FIRN_TRY(ReadMapping(document, pair->value, seen, keys));
    } else {
      for (const int item : ItemsOf(value)) {
        FIRN_TRY(ReadMapping(document, item, seen, keys));
      }
    }
  }
  return {};
}

// Go matches keys by Unicode's case folding, in which the long s and the Kelvin sign are letters
// of ASCII.
std::string FoldCase(std::string key) {
  for (const auto& [sign, letter] :
       {std::pair<std::string_view, const char*>{"\u017f", "s"}, {"\u212a", "k"}}) {
    for (std::size_t at = 0; (at = key.find(sign, at)) != std::string::npos;) {
      key.replace(at, sign.size(), letter);
    }
  }
  return text::LowerCase(key);
}

// Returns what the flags of a section begin with, or nullopt if the key names no section.
std::optional<std::string> PrefixOfSection(const std::string& key) {
  if (key == "client-transport-security") {
    return "";
  }
  return IsAmong(key, "peer-transport-security socket-options discovery-config")
             ? std::optional(key.substr(0, key.find('-') + 1))
             : std::nullopt;
}

// The type of a key that restricts access. No choice is written as an empty value.
enum class Restriction : std::uint8_t { kNone, kText, kList, kChoice };

Restriction RestrictionOf(const std::string& flag) {
  if (flag.contains("-allowed-") || flag == "cipher-suites") {
    return Restriction::kList;
  }
  if (flag.ends_with("-file") || flag.starts_with("tls-") || flag == "host-whitelist") {
    return Restriction::kText;
  }
  return flag.ends_with("client-cert-auth") || flag.ends_with("auto-tls") || flag == "auth-token"
             ? Restriction::kChoice
             : Restriction::kNone;
}

// Collects the keys of a document under the names of their flags.
class YamlFlattener {
 public:
  explicit YamlFlattener(yaml_document_t& document) : document_(document) {}

  // `section` is empty at the top level.
  Result<void> ReadSection(int index, const std::string& section) {
    std::set<int> seen;
    Mapping keys;
    if (const Result<void> read = ReadMapping(document_, index, seen, keys); !read) {
      return BadFlag((section.empty() ? "" : section + ": ") + read.error().context);
    }
    const bool has_authority = section.ends_with("-transport-security") && HasAuthority(keys);
    if (has_authority) {
      implied_.insert(PrefixOfSection(section).value_or("") + "client-cert-auth");
    }
    for (const auto& [key, value] : keys) {
      const std::string folded = FoldCase(key);
      // Many files have these keys. etcd ignores them, and the CA already demands certificates.
      if (has_authority && IsAmong(folded, "ca-file peer-client-cert-auth")) {
        flags_.emplace_back(std::string(section).append(".").append(key), "");
      } else if (!section.empty() || !PrefixOfSection(folded)) {
        FIRN_TRY(ReadKey(section, key, value));
      } else if (!IsNull(value)) {
        FIRN_TRY(ReadSection(value, folded));
      }
    }
    return {};
  }

  // A misplaced key is harmless if the right one says the same, or a CA implies it.
  Result<server::Assignments> TakeFlags() {
    for (const Misplaced& key : misplaced_) {
      if (IsSetTo(key.flag, key.text)) {
        continue;
      }
      if (!implied_.contains(key.flag)) {
        return BadFlag(key.objection);
      }
      flags_.emplace_back("." + key.flag, "");  // No flag has this name, so it gets a warning.
    }
    return std::move(flags_);
  }

 private:
  struct Misplaced {
    std::string flag;
    std::optional<std::string> text;
    std::string objection;
  };

  bool IsSetTo(const std::string& flag, const std::optional<std::string>& text) const {
    return text && std::ranges::any_of(flags_, [&](const auto& set) {
             return set.first == flag &&
                    (set.second == *text ||
                     (ParseBoolean(set.second) == true && ParseBoolean(*text) == true));
           });
  }

  bool HasAuthority(const Mapping& keys) const {
    return std::ranges::any_of(keys, [this](const Mapping::value_type& entry) {
      return FoldCase(entry.first) == "trusted-ca-file" &&
             !YamlText(document_, entry.second, false).value_or("").empty();
    });
  }

  // The value of an unknown key may have any shape, and is dropped.
  Result<void> ReadKey(const std::string& section, const std::string& key, int value) {
    const std::string written = section.empty() ? key : section + "." + key;
    const std::string folded = FoldCase(key);
    const std::string prefix = PrefixOfSection(section).value_or("");
    const bool lists_names = folded.starts_with("allowed-");
    const char* const infix = prefix.empty() ? "client-cert-" : "cert-";
    const std::string flag = prefix + (lists_names ? infix : "") + folded;
    const std::optional<std::string> text = YamlText(document_, value, true);
    if (const std::string why = ObjectionTo(section, folded, flag); !why.empty()) {
      if (!text || (!text->empty() && ParseBoolean(*text) != false)) {
        misplaced_.push_back({.flag = flag, .text = text, .objection = written + ": " + why});
      }
      return {};
    }
    if (!FindEtcdFlag(flag)) {
      flags_.emplace_back(flag, "");
      return {};
    }
    const Restriction restriction = RestrictionOf(flag);
    if (!text || (restriction != Restriction::kNone && MayHaveTaggedNull(document_, value))) {
      return BadFlag(written + ": unexpected value");
    }
    if ((lists_names || flag == "cipher-suites") && !HasOnlyPlainNames(value)) {
      return BadFlag(written + ": a name must not be blank or contain a comma");
    }
    if (ListItems(*text).empty() && FoldCase(written) == YamlKeyOf(flag) &&
        !MeansUnset(restriction, value)) {
      return BadFlag(written + " is empty: give it a value, or remove it");
    }
    if (const auto [other, is_new] = key_of_flag_.emplace(flag, written);
        !is_new && !IsSetTo(flag, text)) {
      return BadFlag(other->second + " and " + written + " are the same key: remove one of them");
    }
    flags_.emplace_back(flag, *text);
    return {};
  }

  // Returns why a key can be neither obeyed nor ignored safely, or "".
  static std::string ObjectionTo(const std::string& section, const std::string& key,
                                 const std::string& flag) {
    if (section.ends_with("-transport-security")) {
      const bool is_known = (FindEtcdFlag(flag) && (YamlKeyOf(flag) == section + "." + key ||
                                                    flag.ends_with("-crl-file"))) ||
                            key == "skip-client-san-verification" ||
                            IsAmong(flag, "cipher-suites tls-min-version tls-max-version");
      return is_known ? ""
                      : "unknown key, which may be meant to restrict access: correct or remove it";
    }
    if (FindEtcdFlag(flag) && !flag.starts_with(kNativeFlagPrefix) && YamlKeyOf(flag) != flag) {
      return "etcd ignores this key here: remove it, or move it to " + YamlKeyOf(flag);
    }
    // etcd also fills the fields of its configuration that have no documented key.
    return IsAmong(flag,
                   "clienttlsinfo peertlsinfo hostwhitelist listenclienturls listenclienthttpurls "
                   "listenpeerurls")
               ? "this internal field of etcd is not supported: use the name of its flag as the key"
               : "";
  }

  // A tag or an anchor makes a node longer than its text.
  bool IsNull(int index) const {
    const yaml_node_t& node = *yaml_document_get_node(&document_, index);
    return YamlText(document_, index, false) == "" &&
           (std::string_view(reinterpret_cast<const char*>(node.tag)) == YAML_NULL_TAG ||
            node.end_mark.index - node.start_mark.index == node.data.scalar.length);
  }

  // Whether etcd reads an empty value as if the key were absent.
  bool MeansUnset(Restriction restriction, int index) const {
    const bool is_list = yaml_document_get_node(&document_, index)->type == YAML_SEQUENCE_NODE;
    return restriction == Restriction::kNone || IsNull(index) ||
           restriction == (is_list ? Restriction::kList : Restriction::kText);
  }

  // Whether the items of a list survive being joined by commas.
  bool HasOnlyPlainNames(int index) const {
    const yaml_node_t& node = *yaml_document_get_node(&document_, index);
    return node.type != YAML_SEQUENCE_NODE || std::ranges::all_of(ItemsOf(node), [this](int item) {
             const std::string name = YamlText(document_, item, false).value_or("");
             return ListItems(name) == std::vector{name};
           });
  }

  yaml_document_t& document_;
  std::map<std::string, std::string> key_of_flag_;
  server::Assignments flags_;
  std::vector<Misplaced> misplaced_;
  std::set<std::string> implied_;
};

// An error in the encoding has only an offset.
std::size_t LineOfProblem(const yaml_parser_t& parser, std::string_view content) {
  return 1 + (parser.error == YAML_READER_ERROR
                  ? static_cast<std::size_t>(
                        std::ranges::count(content.substr(0, parser.problem_offset), '\n'))
                  : parser.problem_mark.line);
}

}  // namespace

std::string YamlKeyOf(const std::string& flag) {
  const bool is_peer = flag.starts_with("peer-");
  std::string key = flag.substr(is_peer ? flag.find('-') + 1 : 0);
  if (const std::size_t allowed = key.find("allowed-"); allowed != std::string::npos) {
    key.erase(0, allowed);
  } else if (!IsAmong(key,
                      "cert-file key-file client-cert-file client-key-file client-cert-auth "
                      "trusted-ca-file auto-tls")) {
    return flag;
  }
  return (is_peer ? "peer-transport-security." : "client-transport-security.") + key;
}

Result<server::Assignments> ReadYamlFlags(const std::string& path) {
  FIRN_TRY_ASSIGN(const std::string content, ReadTextFile(path));
  yaml_parser_t parser;
  FIRN_CHECK(yaml_parser_initialize(&parser) == 1);
  const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> owner(&parser, yaml_parser_delete);
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(content.data()),
                               content.size());
  yaml_document_t document;
  if (yaml_parser_load(&parser, &document) != 1) {
    return BadFlag(path + " line " + std::to_string(LineOfProblem(parser, content)) + ": " +
                   (parser.problem != nullptr ? parser.problem : "out of memory"));
  }
  constexpr int kRoot = 1;
  const bool is_empty =
      yaml_document_get_root_node(&document) == nullptr || YamlText(document, kRoot, false) == "";
  YamlFlattener flattener(document);
  const Result<void> read = is_empty ? Result<void>() : flattener.ReadSection(kRoot, "");
  yaml_document_delete(&document);
  Result<server::Assignments> flags = read ? flattener.TakeFlags() : read.error();
  if (!flags) {
    return BadFlag(path + ": " + flags.error().context);
  }
  return flags;
}

}  // namespace firn::cli
