// SPDX-License-Identifier: Apache-2.0
#include "etcd/txn.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"

namespace firn::etcd {

// --- Transactions.

namespace {

// Nesting limit. Each nested transaction counts as an operation of its parent.
constexpr int kDepthMax = 128;

enum class OperationTag : std::uint8_t { kRange = 0, kPut = 1, kDelete = 2, kTxn = 3 };

Error BadTxn(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("etcd transaction: ").append(what)};
}

void PutKeys(std::string& out, const KeyInterval& keys) {
  PutString(out, keys.key);
  PutString(out, keys.end);
}

KeyInterval TakeKeys(Decoder& in) {
  KeyInterval keys;
  keys.key = in.String();
  keys.end = in.String();
  return keys;
}

struct OperationEncoder {
  std::string& out;

  void Begin(OperationTag tag) const { out.push_back(static_cast<char>(tag)); }
  void operator()(const Range& range) const {
    Begin(OperationTag::kRange);
    PutKeys(out, range.keys);
    PutVarint(out, range.revision);
  }
  void operator()(const Put& put) const {
    Begin(OperationTag::kPut);
    out.push_back(static_cast<char>((put.keeps_value ? 1 : 0) | (put.keeps_lease ? 2 : 0)));
    PutString(out, put.key);
    PutString(out, put.value);
    PutVarint(out, put.lease);
  }
  void operator()(const Delete& deletion) const {
    Begin(OperationTag::kDelete);
    PutKeys(out, deletion.keys);
  }
  void operator()(const Txn& txn) const {
    Begin(OperationTag::kTxn);
    Encode(out, txn);
  }
};

void PutOperations(std::string& out, const std::vector<Operation>& operations) {
  PutVarint(out, operations.size());
  for (const Operation& operation : operations) {
    std::visit(OperationEncoder{out}, operation.what);
  }
}

Result<Compare> TakeCompare(Decoder& in) {
  Compare compare;
  const auto target = in.Little<std::uint8_t>();
  const auto relation = in.Little<std::uint8_t>();
  if (target > static_cast<std::uint8_t>(Compare::Target::kLease) ||
      relation > static_cast<std::uint8_t>(Compare::Relation::kNotEqual)) {
    return Error{ErrorCode::kUnsupported, "etcd transaction: a comparison needs a newer version"};
  }
  compare.target = static_cast<Compare::Target>(target);
  compare.relation = static_cast<Compare::Relation>(relation);
  compare.keys = TakeKeys(in);
  compare.number = static_cast<std::int64_t>(in.Varint());
  compare.value = in.String();
  return compare;
}

Result<Txn> TakeTxn(Decoder& in, int depth);

Result<Operation> TakeOperation(Decoder& in, int depth) {
  const auto tag = in.Little<std::uint8_t>();
  switch (static_cast<OperationTag>(tag)) {
    case OperationTag::kRange: {
      Range range{.keys = TakeKeys(in)};
      range.revision = in.Varint();
      return Operation{range};
    }
    case OperationTag::kPut: {
      const auto flags = in.Little<std::uint8_t>();
      Put put{.key = in.String()};
      put.value = in.String();
      put.lease = in.Varint();
      put.keeps_value = (flags & 1) != 0;
      put.keeps_lease = (flags & 2) != 0;
      return Operation{put};
    }
    case OperationTag::kDelete: return Operation{Delete{.keys = TakeKeys(in)}};
    case OperationTag::kTxn: {
      FIRN_TRY_ASSIGN(Txn txn, TakeTxn(in, depth + 1));
      return Operation{std::move(txn)};
    }
  }
  return Error{ErrorCode::kUnsupported,
               "etcd transaction: operation " + std::to_string(tag) + " needs a newer version"};
}

Result<std::vector<Operation>> TakeOperations(Decoder& in, int depth) {
  std::vector<Operation> operations;
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    FIRN_TRY_ASSIGN(Operation operation, TakeOperation(in, depth));
    operations.push_back(std::move(operation));
  }
  return operations;
}

Result<Txn> TakeTxn(Decoder& in, int depth) {
  if (depth > kDepthMax) {
    return BadTxn("nested too deeply");
  }
  Txn txn;
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    FIRN_TRY_ASSIGN(const Compare compare, TakeCompare(in));
    txn.compares.push_back(compare);
  }
  FIRN_TRY_ASSIGN(txn.success, TakeOperations(in, depth));
  FIRN_TRY_ASSIGN(txn.failure, TakeOperations(in, depth));
  return txn;
}

}  // namespace

void Encode(std::string& out, const Txn& txn) {
  PutVarint(out, txn.compares.size());
  for (const Compare& compare : txn.compares) {
    out.push_back(static_cast<char>(compare.target));
    out.push_back(static_cast<char>(compare.relation));
    PutKeys(out, compare.keys);
    PutVarint(out, static_cast<std::uint64_t>(compare.number));
    PutString(out, compare.value);
  }
  PutOperations(out, txn.success);
  PutOperations(out, txn.failure);
}

Result<Txn> DecodeTxn(Decoder& in) {
  FIRN_TRY_ASSIGN(Txn txn, TakeTxn(in, 0));
  return in.ok() ? Result<Txn>(std::move(txn)) : BadTxn("truncated");
}

// --- Range reads.

namespace {

// Reads 'v' rows, which must be requested in key order. Adjacent rows need no seek.
class ValueRows {
 public:
  ValueRows(const RowReader& rows, const KeyInterval& keys) : rows_(rows), keys_(keys) {}

  // The view is valid until the next call.
  Result<std::string_view> Of(std::string_view key) {
    const std::string name = ValueRowName(key);
    if (keys_.is_one_key()) {
      FIRN_TRY_ASSIGN(only_, rows_.Get(name));
      return only_ ? Result<std::string_view>(only_->value) : Missing();
    }
    if (!cursor_) {
      cursor_ = rows_.Open(ValueRowsOf(keys_));
    } else if (cursor_->valid()) {
      cursor_->Next();
    }
    if (!cursor_->valid() || cursor_->name() < name) {
      cursor_->Seek(name);
    }
    if (cursor_->valid() && cursor_->name() == name) {
      return cursor_->value();
    }
    FIRN_TRY(cursor_->status());
    return Missing();
  }

 private:
  static Error Missing() {
    return {ErrorCode::kCorruption, "etcd row: the value of a key is missing"};
  }

  const RowReader& rows_;
  const KeyInterval keys_;
  std::optional<RowReader::Row> only_;
  std::unique_ptr<RowCursor> cursor_;
};

// A key to be sorted. Its value row is fetched only when needed.
struct Candidate {
  std::string key;
  KeyRow row;  // Without the value.
  std::string value;
};

bool IsBefore(const Candidate& a, const Candidate& b, RangeOptions::Target target) {
  switch (target) {
    case RangeOptions::Target::kKey: return a.key < b.key;
    case RangeOptions::Target::kValue: return a.value < b.value;
    case RangeOptions::Target::kVersion: return a.row.version < b.row.version;
    case RangeOptions::Target::kCreate: return a.row.create_revision < b.row.create_revision;
    case RangeOptions::Target::kMod: return a.row.mod_revision < b.row.mod_revision;
  }
  return false;
}

// Breaks ties by key.
void Sort(std::vector<Candidate>& candidates, const RangeOptions& options) {
  const bool descends = options.order == RangeOptions::Order::kDescending;
  std::ranges::sort(candidates, [&](const Candidate& a, const Candidate& b) {
    const bool is_less = IsBefore(a, b, options.target);
    const bool is_greater = IsBefore(b, a, options.target);
    return is_less == is_greater ? a.key < b.key : is_less != descends;
  });
}

Result<RangeSummary> ReadPlain(const RowReader& rows, const KeyInterval& keys,
                               const RangeOptions& options, const KeyVisitor& visit) {
  constexpr std::size_t kMetadataBytes = 32;  // Per key.
  RangeSummary summary;
  std::size_t room = options.chunk_bytes == 0 ? SIZE_MAX : options.chunk_bytes;
  ValueRows values(rows, keys);
  FIRN_TRY(rows.ScanKeys(keys, [&](std::string_view name, std::string_view bytes) -> Result<bool> {
    ++summary.count;
    if (options.count_only) {
      return true;
    }
    if (options.limit > 0 && summary.count > options.limit) {
      summary.has_more = true;
      summary.count = options.count.value_or(summary.count);
      return !options.count.has_value();  // Keep counting unless the total is known.
    }
    if (room == 0) {
      --summary.count;
      summary.resume_key = KeyOfRow(name);
      return false;
    }
    FIRN_TRY_ASSIGN(const KeyRow row, DecodeKeyRow(bytes));
    std::string_view value = options.keys_only ? std::string_view() : row.value;
    if (row.has_value_row && !options.keys_only) {
      FIRN_TRY_ASSIGN(value, values.Of(KeyOfRow(name)));
    }
    visit({KeyOfRow(name), row, value});
    room -= std::min(room, name.size() + value.size() + kMetadataBytes);
    return true;
  }));
  return summary;
}

// Rows that pass the filters.
Result<std::vector<Candidate>> Collect(const RowReader& rows, const KeyInterval& keys,
                                       const RangeOptions& options, std::int64_t& count) {
  std::vector<Candidate> candidates;
  const bool needs_values = options.target == RangeOptions::Target::kValue;
  ValueRows values(rows, keys);
  FIRN_TRY(rows.ScanKeys(keys, [&](std::string_view name, std::string_view bytes) -> Result<bool> {
    ++count;
    FIRN_TRY_ASSIGN(KeyRow row, DecodeKeyRow(bytes));
    if (!options.modified.Contains(row.mod_revision) ||
        !options.created.Contains(row.create_revision)) {
      return true;
    }
    std::string_view value = row.value;
    if (row.has_value_row && needs_values) {
      FIRN_TRY_ASSIGN(value, values.Of(KeyOfRow(name)));
    }
    candidates.push_back(
        {.key = std::string(KeyOfRow(name)), .row = row, .value = std::string(value)});
    candidates.back().row.value = {};
    return true;
  }));
  return candidates;
}

}  // namespace

Result<RangeSummary> ReadRange(const RowReader& rows, const KeyInterval& keys,
                               const RangeOptions& options, const KeyVisitor& visit) {
  if (options.is_plain() || options.count_only) {
    return ReadPlain(rows, keys, options, visit);
  }
  RangeSummary summary;
  FIRN_TRY_ASSIGN(std::vector<Candidate> candidates, Collect(rows, keys, options, summary.count));
  Sort(candidates, options);
  if (options.limit > 0 && candidates.size() > static_cast<std::uint64_t>(options.limit)) {
    summary.has_more = true;
    candidates.resize(static_cast<std::size_t>(options.limit));
  }
  for (const Candidate& candidate : candidates) {
    if (options.keys_only || !candidate.row.has_value_row ||
        options.target == RangeOptions::Target::kValue) {
      visit({candidate.key, candidate.row,
             options.keys_only ? std::string_view() : std::string_view(candidate.value)});
      continue;
    }
    ValueRows values(rows, {.key = candidate.key});
    FIRN_TRY_ASSIGN(const std::string_view value, values.Of(candidate.key));
    visit({candidate.key, candidate.row, value});
  }
  return summary;
}

}  // namespace firn::etcd
