// SPDX-License-Identifier: Apache-2.0

#include "etcd/import.h"

#include <set>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn::etcd {

namespace {

constexpr std::uint64_t kRowsPerImportedKey = 4;

// The bits of the first byte.
constexpr unsigned kImportBegins = 1;
constexpr unsigned kImportMarksUndonePuts = 2;

Result<void> Write(const ImportedKey& key, std::uint64_t revision, RowStore& rows) {
  const std::string name = KeyRowName(key.key);
  FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> before, rows.Get(name));
  if (before) {
    FIRN_TRY_ASSIGN(const KeyRow old, DecodeKeyRow(before->value));
    if (old.has_value_row) {
      rows.Delete(ValueRowName(key.key));
    }
    if (old.lease != 0) {
      rows.Delete(LeaseKeyRowName(old.lease, key.key));
    }
  }
  if (key.is_delete) {
    rows.Delete(name);
    if (before) {
      rows.CountKey(key.key, -1);
    }
    return {};
  }
  const KeyRow row{
      .create_revision = key.create_revision,
      .mod_revision = revision,
      .version = key.version,
      .lease = key.lease,
      .has_value_row = key.value.size() > kInlineValueBytesMax,
      .value = key.value.size() > kInlineValueBytesMax ? std::string_view() : key.value};
  if (row.has_value_row) {
    rows.Put(ValueRowName(key.key), key.value);
  }
  if (key.lease != 0) {
    rows.Put(LeaseKeyRowName(key.lease, key.key), {});
  }
  rows.Put(name, Encode(row));
  if (!before) {
    rows.CountKey(key.key, +1);
  }
  return {};
}

// Only a put that the same revision undoes keeps its sequence, at which a watch reads it.
Result<std::vector<Change>> WriteKeys(const Import::Revision& revision, bool marks_undone_puts,
                                      RowStore& rows) {
  std::vector<Change> changes;
  for (const ImportedKey& key : revision.keys) {
    FIRN_TRY(Write(key, revision.number, rows));
    changes.push_back({.is_delete = key.is_delete, .key = key.key, .sequence = rows.sequence()});
  }
  std::set<std::string_view> changed_later;
  for (auto change = changes.rbegin(); change != changes.rend(); ++change) {
    if (!marks_undone_puts || changed_later.insert(change->key).second || change->is_delete) {
      change->sequence = 0;
    }
  }
  return changes;
}

void EndRevision(std::uint64_t revision, const std::vector<Change>& changes, RowStore& rows,
                 StoreState& state) {
  rows.Put(HistoryRowName(revision), Encode(changes));
  state.revision = revision;
  state.sequence = rows.sequence();
}

}  // namespace

void Encode(std::string& out, const Import& import) {
  out.push_back(static_cast<char>((import.begins ? kImportBegins : 0U) |
                                  (import.marks_undone_puts ? kImportMarksUndonePuts : 0U)));
  PutVarint(out, import.compacted);
  PutVarint(out, import.revisions.size());
  for (const Import::Revision& revision : import.revisions) {
    PutVarint(out, revision.number);
    PutVarint(out, revision.keys.size());
    for (const ImportedKey& key : revision.keys) {
      out.push_back(key.is_delete ? '\1' : '\0');
      PutString(out, key.key);
      PutVarint(out, key.create_revision);
      PutVarint(out, key.version);
      PutVarint(out, key.lease);
      PutString(out, key.value);
    }
  }
}

Result<Import> DecodeImport(Decoder& in) {
  const unsigned flags = in.Little<std::uint8_t>();
  Import import{.begins = (flags & kImportBegins) != 0,
                .revisions = {},
                .marks_undone_puts = (flags & kImportMarksUndonePuts) != 0};
  import.compacted = in.Varint();
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    Import::Revision revision{.number = in.Varint(), .keys = {}};
    for (std::uint64_t keys = in.Varint(); keys > 0 && in.ok(); --keys) {
      ImportedKey key{.is_delete = in.Little<std::uint8_t>() != 0, .key = in.String()};
      key.create_revision = in.Varint();
      key.version = in.Varint();
      key.lease = in.Varint();
      key.value = in.String();
      if (in.ok() && !key.is_delete && key.version == 0) {
        return Error{ErrorCode::kCorruption, "etcd import: key has no version"};
      }
      revision.keys.push_back(key);
    }
    import.revisions.push_back(std::move(revision));
  }
  return in.ok() ? Result<Import>(std::move(import))
                 : Error{ErrorCode::kCorruption, "etcd import: truncated"};
}

Result<TxnError> Run(const Import& import, RowStore& rows, StoreState& state) {
  if (import.begins && state.revision != 1) {
    return TxnError::kRevisionExists;
  }
  std::uint64_t last = state.revision;
  std::uint64_t room = rows.room();
  std::uint64_t bytes = 0;
  for (const Import::Revision& revision : import.revisions) {
    const std::uint64_t needed = 1 + revision.keys.size() * kRowsPerImportedKey;
    if (revision.number <= last) {
      return TxnError::kRevisionExists;
    }
    bytes += BytesOfDelete({});  // Covers the name of the history row.
    for (const ImportedKey& key : revision.keys) {
      bytes += key.is_delete ? BytesOfDelete(key.key) : BytesOfPut(key.key, key.value);
    }
    if (needed > room || bytes > rows.byte_budget().per_command) {
      return TxnError::kTooManyKeys;
    }
    last = revision.number;
    room -= needed;
  }
  for (const Import::Revision& revision : import.revisions) {
    FIRN_TRY_ASSIGN(const std::vector<Change> changes,
                    WriteKeys(revision, import.marks_undone_puts, rows));
    EndRevision(revision.number, changes, rows, state);
  }
  if (import.compacted != 0) {
    if (state.revision < import.compacted) {
      EndRevision(import.compacted, {}, rows, state);
    }
    state.compacted = static_cast<std::int64_t>(state.revision);
    state.compacted_sequence = state.sequence;
  }
  return TxnError::kNone;
}

}  // namespace firn::etcd
