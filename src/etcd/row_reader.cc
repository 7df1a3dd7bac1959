// SPDX-License-Identifier: Apache-2.0

#include "etcd/row_reader.h"

#include "base/check.h"
#include "etcd/rows.h"

namespace firn::etcd {

Result<void> RowReader::Scan(const RowRange& range, const Visit& visit) const {
  const std::unique_ptr<RowCursor> cursor = Open(range);
  for (; cursor->valid(); cursor->Next()) {
    FIRN_TRY_ASSIGN(const bool keep_going, visit(cursor->name(), cursor->value()));
    if (!keep_going) {
      return {};
    }
  }
  return cursor->status();
}

Result<void> RowReader::ScanKeys(const KeyInterval& keys, const Visit& visit) const {
  if (!keys.is_one_key()) {
    return Scan(KeyRowsOf(keys), visit);
  }
  const std::string name = KeyRowName(keys.key);
  FIRN_TRY_ASSIGN(const std::optional<Row> row, Get(name));
  if (row) {
    FIRN_TRY(visit(name, row->value));
  }
  return {};
}

}  // namespace firn::etcd
