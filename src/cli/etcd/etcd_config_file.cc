// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd/etcd_config_file.h"

#include <yaml.h>

#include <charconv>
#include <cmath>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>

#include "base/check.h"
#include "cli/etcd/etcd_flag_table.h"
#include "cli/etcd/go_flag_values.h"
#include "env/posix_file_system.h"

namespace firn::cli {

namespace {

// Helm prints a large integer as a float, such as 8.589934592e+09.
std::string PlainText(const std::string& text) {
  constexpr double kExactMax = 0x1p53;
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.find("e+") != std::string::npos && error == std::errc() &&
      end == text.data() + text.size() && std::abs(number) <= kExactMax &&
      number == std::trunc(number)) {
    return std::to_string(static_cast<std::int64_t>(number));
  }
  return IsAmong(text, "~ null Null NULL") ? "" : text;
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
  for (const int item : std::span(node.data.sequence.items.start, node.data.sequence.items.top)) {
    const std::optional<std::string> text = YamlText(document, item, false);
    if (!text) {
      return std::nullopt;
    }
    list += (list.empty() ? "" : ",") + *text;
  }
  return list;
}

// The node of each value by its key.
using Mapping = std::map<std::string, int>;

// Adds the keys that are still missing, and then those that "<<" merges in. `seen` ends cycles.
Result<void> ReadMapping(yaml_document_t& document, int index, std::set<int>& seen, Mapping& keys) {
  const yaml_node_t* const node = yaml_document_get_node(&document, index);
  if (node == nullptr || node->type != YAML_MAPPING_NODE) {
    return BadFlag("expected a YAML mapping");
  }
  if (!seen.insert(index).second) {
    return {};
  }
  Mapping own;
  for (const auto& pair : std::span(node->data.mapping.pairs.start, node->data.mapping.pairs.top)) {
    own[YamlText(document, pair.key, false).value_or("")] = pair.value;
  }
  const auto merge = own.extract("<<");
  keys.merge(own);
  if (!merge) {
    return {};
  }
  const yaml_node_t& merged = *yaml_document_get_node(&document, merge.mapped());
  if (merged.type != YAML_SEQUENCE_NODE) {
    return ReadMapping(document, merge.mapped(), seen, keys);
  }
  for (const int item :
       std::span(merged.data.sequence.items.start, merged.data.sequence.items.top)) {
    FIRN_TRY(ReadMapping(document, item, seen, keys));
  }
  return {};
}

// Appends the keys of `section`, which is empty at the top level, under the names of their flags.
// The value of an unknown key may have any shape, and is dropped.
Result<void> FlattenYaml(yaml_document_t& document, int index, const std::string& section,
                         server::Assignments& flags) {
  static const std::map<std::string, std::string> prefixes = {{"client-transport-security", ""},
                                                              {"peer-transport-security", "peer-"},
                                                              {"socket-options", "socket-"},
                                                              {"discovery-config", "discovery-"}};
  const std::string prefix = section.empty() ? "" : prefixes.at(section);
  std::set<int> seen;
  Mapping keys;
  if (const Result<void> read = ReadMapping(document, index, seen, keys); !read) {
    return BadFlag((section.empty() ? "" : section + ": ") + read.error().context);
  }
  for (const auto& [key, value] : keys) {
    const char* const infix = prefix.empty() ? "client-cert-" : "cert-";
    const std::string flag =
        std::string(prefix).append(key.starts_with("allowed-") ? infix : "").append(key);
    const std::optional<std::string> text = YamlText(document, value, true);
    if (!text && section.empty() && prefixes.contains(key)) {
      FIRN_TRY(FlattenYaml(document, value, key, flags));
    } else if (text || !FindEtcdFlag(flag)) {
      flags.emplace_back(flag, text.value_or(""));
    } else {
      return BadFlag(key + ": unexpected value");
    }
  }
  return {};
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
  FIRN_TRY_ASSIGN(const std::string content, ReadWholeFile(*PosixFileSystem(), path));
  yaml_parser_t parser;
  FIRN_CHECK(yaml_parser_initialize(&parser) == 1);
  const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> owner(&parser, yaml_parser_delete);
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(content.data()),
                               content.size());
  yaml_document_t document;
  if (yaml_parser_load(&parser, &document) != 1) {
    return BadFlag(path + " line " + std::to_string(parser.problem_mark.line + 1) + ": " +
                   (parser.problem != nullptr ? parser.problem : "out of memory"));
  }
  server::Assignments flags;
  constexpr int kRoot = 1;
  const Result<void> read = FlattenYaml(document, kRoot, "", flags);
  yaml_document_delete(&document);
  if (!read) {
    return BadFlag(path + ": " + read.error().context);
  }
  return flags;
}

}  // namespace firn::cli
