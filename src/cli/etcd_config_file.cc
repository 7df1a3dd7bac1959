// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd_config_file.h"

#include <yaml.h>

#include <map>
#include <memory>
#include <optional>
#include <span>

#include "base/check.h"
#include "cli/go_flag_values.h"
#include "env/posix_file_system.h"

namespace firn::cli {

namespace {

// Returns a scalar, or a list of scalars joined by commas.
std::optional<std::string> YamlText(yaml_document_t& document, int index, bool may_be_list) {
  const yaml_node_t& node = *yaml_document_get_node(&document, index);
  if (node.type == YAML_SCALAR_NODE) {
    const std::string text(reinterpret_cast<const char*>(node.data.scalar.value),
                           node.data.scalar.length);
    return node.data.scalar.style == YAML_PLAIN_SCALAR_STYLE && IsAmong(text, "~ null") ? "" : text;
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

// Appends the keys of `section`, which is empty at the top level, under the names of their flags.
Result<void> FlattenYaml(yaml_document_t& document, const yaml_node_t* node,
                         const std::string& section, server::Assignments& flags) {
  static const std::map<std::string, std::string> prefixes = {{"", ""},
                                                              {"client-transport-security", ""},
                                                              {"peer-transport-security", "peer-"},
                                                              {"socket-options", "socket-"},
                                                              {"discovery-config", "discovery-"}};
  const auto prefix = prefixes.find(section);
  if (node == nullptr || node->type != YAML_MAPPING_NODE || prefix == prefixes.end()) {
    return BadFlag(section.empty() ? "expected a YAML mapping" : section + ": unexpected value");
  }
  for (const auto& pair : std::span(node->data.mapping.pairs.start, node->data.mapping.pairs.top)) {
    std::string key = YamlText(document, pair.key, false).value_or("");
    if (key.starts_with("allowed-")) {
      key.insert(0, prefix->second.empty() ? "client-cert-" : "cert-");
    }
    if (const std::optional<std::string> text = YamlText(document, pair.value, true)) {
      flags.emplace_back(prefix->second + key, *text);
    } else if (section.empty() && !key.empty()) {
      FIRN_TRY(FlattenYaml(document, yaml_document_get_node(&document, pair.value), key, flags));
    } else {
      return BadFlag(key + ": unexpected value");
    }
  }
  return {};
}

}  // namespace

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
  const Result<void> read =
      FlattenYaml(document, yaml_document_get_root_node(&document), "", flags);
  yaml_document_delete(&document);
  if (!read) {
    return BadFlag(path + ": " + read.error().context);
  }
  return flags;
}

}  // namespace firn::cli
