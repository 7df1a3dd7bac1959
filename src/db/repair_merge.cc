// SPDX-License-Identifier: Apache-2.0
#include "db/repair_merge.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "db/format/operand.h"

namespace firn {
namespace {

constexpr std::uint64_t kTableBytes = std::uint64_t{64} << 20;
constexpr std::uint64_t kReadMemoryBytes = std::uint64_t{32} << 20;  // Of all runs together.
constexpr std::uint64_t kReadBytesMin = std::uint64_t{16} << 10;
constexpr std::uint64_t kEntriesBetweenCalls = 4096;

// Tables in key order that share no key.
class Run {
 public:
  explicit Run(MergeInput first) { Append(std::move(first)); }

  bool MayTake(const MergeInput& input) const {
    return !inputs_.back().largest_key.empty() && inputs_.back().largest_key < input.smallest_key;
  }
  void Append(MergeInput input) { inputs_.push_back(std::move(input)); }

  Result<void> Start(const MergeSetup& setup, std::uint64_t read_bytes) {
    setup_ = &setup;
    read_bytes_ = read_bytes;
    return OpenNext();
  }
  bool valid() const { return remains_ != nullptr; }
  const Entry& entry() const { return remains_->entry(); }
  Result<void> Next() {
    FIRN_TRY(remains_->Next());
    return remains_->valid() ? Result<void>() : OpenNext();
  }

 private:
  Result<void> OpenNext() {
    do {
      if (remains_ != nullptr) {
        setup_->on_read(inputs_[next_ - 1].path, *remains_);
        remains_.reset();
      }
      if (next_ == inputs_.size()) {
        return {};
      }
      const MergeInput& input = inputs_[next_++];
      FIRN_TRY_ASSIGN(remains_, TableRemains::Open(*input.files, input.path, read_bytes_));
    } while (!remains_->valid());
    return {};
  }

  const MergeSetup* setup_ = nullptr;
  std::uint64_t read_bytes_ = 0;
  std::vector<MergeInput> inputs_;
  std::size_t next_ = 0;
  std::unique_ptr<TableRemains> remains_;
};

std::vector<std::unique_ptr<Run>> RunsOf(std::vector<MergeInput> inputs) {
  std::ranges::sort(inputs, {}, &MergeInput::smallest_key);
  std::vector<std::unique_ptr<Run>> runs;
  for (MergeInput& input : inputs) {
    const auto free =
        std::ranges::find_if(runs, [&input](const auto& run) { return run->MayTake(input); });
    if (free != runs.end()) {
      (*free)->Append(std::move(input));
    } else {
      runs.push_back(std::make_unique<Run>(std::move(input)));
    }
  }
  return runs;
}

// The oldest write whose work the entry does; a value does the work of all before it.
SequenceNumber FirstIn(const Entry& entry) {
  return entry.kind == Kind::kMerge ? FirstOf(entry.value, entry.sequence) : SequenceNumber{};
}

// For a heap whose front comes first in entry order. The same write may be there as an operand and,
// in a table that was made later, as what the operand has made of older versions: that comes first.
bool ComesLater(const std::unique_ptr<Run>& a, const std::unique_ptr<Run>& b) {
  const Entry& left = a->entry();
  const Entry& right = b->entry();
  const int order = left.key.compare(right.key);
  if (order != 0) {
    return order > 0;
  }
  return left.sequence != right.sequence ? left.sequence < right.sequence
                                         : FirstIn(left) > FirstIn(right);
}

class Outputs {
 public:
  explicit Outputs(const MergeSetup& setup) : setup_(setup), next_(setup.next) {}

  Result<void> Add(const Entry& entry) {
    const bool is_new_key = std::exchange(last_key_, std::string(entry.key)) != entry.key;
    if (writer_ != nullptr && is_new_key && writer_->estimated_file_bytes() >= kTableBytes) {
      FIRN_TRY(End());
    }
    if (writer_ == nullptr) {
      name_ = {.birth_level = setup_.level, .number = std::exchange(next_, next_.Next())};
      FIRN_TRY_ASSIGN(writer_, setup_.output.BeginTable(name_));
    }
    return writer_->Add(entry);
  }

  Result<void> End() {
    if (writer_ != nullptr) {
      FIRN_TRY_ASSIGN(TableProperties properties, writer_->Finish());
      tables_.push_back({.name = name_,
                         .properties = std::move(properties),
                         .half_expired_at = writer_->half_expired_at(),
                         .holds_operands = writer_->holds_operands()});
      writer_.reset();
    }
    return {};
  }

  std::vector<TableMeta> Take() && { return std::move(tables_); }

 private:
  const MergeSetup& setup_;
  TableNumber next_;
  TableName name_;
  std::unique_ptr<TableWriter> writer_;
  std::string last_key_;
  std::vector<TableMeta> tables_;
};

}  // namespace

// Everything there is takes part, so a tombstone has done its work once its key has passed.
Result<std::vector<TableMeta>> MergeRemains(std::vector<MergeInput> inputs,
                                            const MergeSetup& setup) {
  std::vector<std::unique_ptr<Run>> runs = RunsOf(std::move(inputs));
  const std::uint64_t read_bytes =
      std::clamp(kReadMemoryBytes / std::max<std::uint64_t>(1, runs.size()), kReadBytesMin,
                 TableRemains::kReadBytes);
  for (const auto& run : runs) {
    FIRN_TRY(run->Start(setup, read_bytes));
  }
  std::erase_if(runs, [](const auto& run) { return !run->valid(); });
  std::ranges::make_heap(runs, ComesLater);
  Outputs outputs(setup);
  std::optional<std::string> last_key;
  SequenceNumber first_done;  // What was taken of the key does the work of all from here on.
  std::uint64_t bytes = 0;
  for (std::uint64_t count = 1; !runs.empty(); ++count) {
    std::ranges::pop_heap(runs, ComesLater);
    Run& first = *runs.back();
    const Entry& entry = first.entry();
    const bool is_new_key = entry.key != last_key;
    if (is_new_key) {
      last_key.emplace(entry.key);
    }
    if (is_new_key || entry.sequence < first_done) {
      first_done = FirstIn(entry);
      if (entry.kind != Kind::kDelete) {
        FIRN_TRY(outputs.Add(entry));
      }
    }
    bytes += entry.key.size() + entry.value.size();
    FIRN_TRY(first.Next());
    if (first.valid()) {
      std::ranges::push_heap(runs, ComesLater);
    } else {
      runs.pop_back();
    }
    if (count % kEntriesBetweenCalls == 0) {
      FIRN_TRY(setup.on_progress(std::exchange(bytes, 0)));
    }
  }
  FIRN_TRY(outputs.End());
  return std::move(outputs).Take();
}

}  // namespace firn
