// SPDX-License-Identifier: Apache-2.0
#include "etcd/txn.h"

#include <cstddef>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"

namespace firn::etcd {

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

void PutTxn(std::string& out, const Txn& txn);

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
    PutTxn(out, txn);
  }
};

void PutOperations(std::string& out, const std::vector<Operation>& operations) {
  PutVarint(out, operations.size());
  for (const Operation& operation : operations) {
    std::visit(OperationEncoder{out}, operation.what);
  }
}

// An upper bound on the encoded size.
struct SizeEstimator {
  static constexpr std::size_t kNumbersBytesMax = 32;  // Per comparison or operation.

  static std::size_t BytesOf(const KeyInterval& keys) { return keys.key.size() + keys.end.size(); }
  std::size_t operator()(const Range& range) const { return BytesOf(range.keys); }
  std::size_t operator()(const Put& put) const { return put.key.size() + put.value.size(); }
  std::size_t operator()(const Delete& deletion) const { return BytesOf(deletion.keys); }
  std::size_t operator()(const Txn& txn) const {
    std::size_t bytes = kNumbersBytesMax;  // Also covers the end of the command.
    for (const Compare& compare : txn.compares) {
      bytes += kNumbersBytesMax + BytesOf(compare.keys) + compare.value.size();
    }
    for (const std::vector<Operation>* branch : {&txn.success, &txn.failure}) {
      for (const Operation& operation : *branch) {
        bytes += kNumbersBytesMax + std::visit(*this, operation.what);
      }
    }
    return bytes;
  }
};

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

void PutTxn(std::string& out, const Txn& txn) {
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

}  // namespace

// Without the reservation, the first byte after a large value would copy it and double the buffer.
void Encode(std::string& out, const Txn& txn) {
  out.reserve(out.size() + SizeEstimator()(txn));
  PutTxn(out, txn);
}

Result<Txn> DecodeTxn(Decoder& in) {
  FIRN_TRY_ASSIGN(Txn txn, TakeTxn(in, 0));
  return in.ok() ? Result<Txn>(std::move(txn)) : BadTxn("truncated");
}

}  // namespace firn::etcd
