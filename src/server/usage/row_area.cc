// SPDX-License-Identifier: Apache-2.0
#include "server/usage/row_area.h"

#include "base/check.h"
#include "db/engine.h"
#include "etcd/rows.h"
#include "format/keyspace_row.h"
#include "replica/state/change_rows.h"
#include "replica/state/database_row.h"
#include "replica/types/command.h"

namespace firn::server {

RowArea StoreLayout::AreaOf(std::string_view row) const {
  static const std::string key_rows = etcd::KeyRowName("");
  static const std::string value_rows = etcd::ValueRowName("");
  if (has_keyspaces && IsKeyspaceKey(row)) {
    const std::uint32_t number = NumberOf(row);
    return number == 0 || number == kChangesNumber
               ? RowArea{}
               : RowArea{Area::kKeyspace, number, UserKeyOf(row)};
  }
  if (!is_node || !row.starts_with(kReservedPrefix)) {
    return {.area = Area::kKeys, .key = row};
  }
  if (row.starts_with(key_rows) || row.starts_with(value_rows)) {
    return {.area = Area::kEtcd, .key = etcd::KeyOfRow(row)};
  }
  return {.area = row.starts_with(kChangeRowPrefix) ? Area::kChanges : Area::kOther};
}

std::string StoreLayout::NameOf(std::uint32_t keyspace) const {
  const auto found = keyspaces.find(keyspace);
  return found == keyspaces.end() ? "" : found->second;
}

Result<StoreLayout> ReadStoreLayout(const Engine& engine, bool is_node) {
  StoreLayout layout{.is_node = is_node};
  if (is_node) {
    FIRN_TRY_ASSIGN(const DatabaseRow database, ReadDatabaseRow(engine));
    layout.has_keyspaces = database.has_keyspaces;
  }
  if (!layout.has_keyspaces) {
    return layout;
  }
  Iterator rows = engine.NewIterator({.prefix = KeyspaceRowKey("")});
  for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
    if (const std::string_view name = UserKeyOf(rows.key()); !name.empty()) {
      FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> row, DecodeKeyspaceRow(name, rows.value()));
      layout.keyspaces.emplace(row->number, name);
    }
  }
  FIRN_TRY(rows.status());
  return layout;
}

}  // namespace firn::server
