// SPDX-License-Identifier: Apache-2.0
#include "etcd/rows.h"

#include <limits>

#include "base/coding.h"

namespace firn::etcd {

namespace {

std::string NameOf(char kind, std::string_view rest = {}) {
  std::string name(kRowPrefix);
  name += kind;
  name += rest;
  return name;
}

RowRange RowsOf(char kind, const KeyInterval& keys) {
  if (keys.is_one_key()) {
    return {.from = NameOf(kind, keys.key), .to = NameOf(kind, keys.key).append(1, '\0')};
  }
  const bool is_open = keys.end == kOpenEnd;
  return {.from = NameOf(kind, keys.key),
          .to = is_open ? NameOf(static_cast<char>(kind + 1)) : NameOf(kind, keys.end)};
}

Error BadRow(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("etcd row: bad ").append(what)};
}

}  // namespace

std::string BigEndian(std::uint64_t value) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8) {
    bytes.push_back(static_cast<char>(value >> shift));
  }
  return bytes;
}

std::string Encode(const KeyRow& row) {
  std::string out;
  PutVarint(out, row.create_revision);
  PutVarint(out, row.mod_revision);
  PutVarint(out, row.version);
  PutVarint(out, row.lease);
  out.push_back(row.has_value_row ? '\1' : '\0');
  out += row.value;
  return out;
}

Result<KeyRow> DecodeKeyRow(std::string_view bytes) {
  Decoder in(bytes);
  KeyRow row;
  row.create_revision = in.Varint();
  row.mod_revision = in.Varint();
  row.version = in.Varint();
  row.lease = in.Varint();
  const auto has_value_row = in.Little<std::uint8_t>();
  if (!in.ok() || has_value_row > 1 || row.version == 0) {
    return BadRow("key metadata");
  }
  row.has_value_row = has_value_row == 1;
  row.value = in.rest();
  return row;
}

std::string Encode(const std::vector<Change>& changes) {
  std::string out;
  for (const Change& change : changes) {
    out.push_back(change.is_delete ? '\1' : change.sequence != 0 ? '\2' : '\0');
    PutString(out, change.key);
    if (change.sequence != 0) {
      PutVarint(out, change.sequence);
    }
  }
  return out;
}

Result<std::vector<Change>> DecodeChanges(std::string_view bytes) {
  Decoder in(bytes);
  std::vector<Change> changes;
  while (in.ok() && !in.done()) {
    const auto kind = in.Little<std::uint8_t>();
    changes.push_back({.is_delete = kind == 1, .key = in.String()});
    changes.back().sequence = kind == 2 ? in.Varint() : 0;
    if (kind > 2) {
      return BadRow("change");
    }
  }
  return in.ok() ? Result<std::vector<Change>>(std::move(changes)) : BadRow("changes");
}

std::string Encode(const MemberRow& row) {
  std::string out;
  PutString(out, row.name);
  PutString(out, row.client_url);
  return out;
}

Result<MemberRow> DecodeMemberRow(std::string_view bytes) {
  Decoder in(bytes);
  MemberRow row{.name = in.String(), .client_url = {}};
  row.client_url = in.String();
  return in.ok() && in.done() ? Result<MemberRow>(row) : BadRow("member");
}

std::string EncodeLeaseRow(std::uint64_t seconds) {
  std::string row;
  PutVarint(row, seconds);
  return row;
}

Result<std::uint64_t> DecodeLeaseRow(std::string_view bytes) {
  Decoder in(bytes);
  const std::uint64_t seconds = in.Varint();
  return in.ok() && in.done() ? Result<std::uint64_t>(seconds) : BadRow("lease");
}

std::string KeyRowName(std::string_view key) { return NameOf('k', key); }
std::string ValueRowName(std::string_view key) { return NameOf('v', key); }
std::string HistoryRowName(std::uint64_t revision) { return NameOf('h', BigEndian(revision)); }
std::string RenewalRowName(std::uint64_t lease) { return NameOf('R', BigEndian(lease)); }
std::string LeaseRowName(std::uint64_t lease) { return NameOf('l', BigEndian(lease)); }
std::string MemberRowName(std::uint64_t node) { return NameOf('m', BigEndian(node)); }
std::string LeaseKeyRowName(std::uint64_t lease, std::string_view key) {
  return NameOf('L', BigEndian(lease).append(key));
}

std::string_view KeyOfRow(std::string_view name) { return name.substr(kRowPrefix.size() + 1); }
std::string_view KeyOfLeaseRow(std::string_view name) {
  return name.substr(kRowPrefix.size() + 1 + sizeof(std::uint64_t));
}
std::uint64_t LeaseOfRow(std::string_view name) {
  std::uint64_t lease = 0;
  for (const char byte : name.substr(kRowPrefix.size() + 1)) {
    lease = lease << 8 | static_cast<std::uint8_t>(byte);
  }
  return lease;
}

RowRange KeyRowsOf(const KeyInterval& keys) { return RowsOf('k', keys); }
RowRange ValueRowsOf(const KeyInterval& keys) { return RowsOf('v', keys); }

RowRange LeaseKeyRowsOf(std::uint64_t lease) {
  const bool is_last = lease == std::numeric_limits<std::uint64_t>::max();
  return {.from = LeaseKeyRowName(lease, {}),
          .to = is_last ? NameOf('L' + 1) : LeaseKeyRowName(lease + 1, {})};
}

RowRange LeaseRows() { return {.from = NameOf('l'), .to = NameOf('l' + 1)}; }
RowRange RenewalRows() { return {.from = NameOf('R'), .to = NameOf('R' + 1)}; }

}  // namespace firn::etcd
