// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/picker.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <functional>
#include <tuple>
#include <unordered_set>
#include <utility>
#include <vector>

#include "db/compaction/layout_policy.h"
#include "db/compaction/settling.h"
#include "db/compaction/stack_picker.h"
#include "db/version/disk_shares.h"

namespace firn {
namespace {

// Above this much garbage for each live byte, or for each free one, space is scarce, and worth many
// bytes written. Under load, waiting makes it cheaper: more of each file dies meanwhile.
constexpr double kGarbageAtRest = 1.0 / 6;
constexpr double kGarbageUnderLoad = 0.75;
constexpr double kScarceSpacePrice = 16;
// etcd's quota must also bound the disk space, so trimmed history is dropped once it is a quarter
// of the data that a compaction covers, at any load.
constexpr double kLiveBytesPerHistoryByte = 3;
// Gains for reads: for each byte that leaves level 0, and for each one that a queue's head skips.
constexpr double kLevel0Price = 10;
constexpr double kSmallLevel0Price = 2;
constexpr double kSkippedPrice = 8;
// A table of level 0 settles by moving down.
constexpr double kSettlingPrice = 3;
// Reads must apply operands, and folding may free all their bytes.
constexpr double kOperandPrice = 8;
// A range tombstone takes memory, and a lookup in every read.
constexpr double kRangeTombstoneGain = 128 << 10;
// Small neighbours are combined this many at a time, so that a byte is seldom rewritten.
constexpr std::size_t kNeighbours = 8;
// Adjacent tables settle together up to this weight, because each file stores its own phrases.
constexpr std::uint64_t kSettlingWeightMax = std::uint64_t{32} << 20;
// At rest, a blob file with this much garbage for each live byte is rewritten in any case.
constexpr double kDrainedBlobGarbage = 7;
// A download takes no space in the bucket, unlike the upload of each byte written.
constexpr double kDownloadPrice = 0.5;

bool IsColdInput(const TableFile& table) { return table.place() == TablePlace::kCold; }

std::uint64_t UncompressedBytesIn(TableSpan tables) {
  std::uint64_t bytes = 0;
  for (const auto& table : tables) {
    bytes += table->meta().uncompressed_bytes();
  }
  return bytes;
}

// The job that finishes the upper table will then also consume this one.
bool IsBelowUnfinished(const Version& version, int level, TableSpan table) {
  for (int above = 0; above < level; ++above) {
    if (std::ranges::any_of(version.Overlapping(above, RangeOf(table)), IsUnfinished)) {
      return true;
    }
  }
  return false;
}

// The size of some tables.
struct Mass {
  double bytes = 0;   // What a compaction reads.
  double weight = 0;  // See TableMeta::weight.
  double data = 0;    // With separated values.
  double cold = 0;    // The part of `bytes` that it downloads.
  double saved = 0;   // What quick blocks would add to `bytes`.

  Mass& Add(TableSpan tables) {
    for (const auto& table : tables) {
      bytes += static_cast<double>(table->meta().bytes());
      weight += static_cast<double>(table->meta().weight());
      data += static_cast<double>(table->data_bytes());
      saved += static_cast<double>(table->meta().properties.dense.saved_bytes);
      cold += IsColdInput(*table) ? static_cast<double>(table->meta().bytes()) : 0;
    }
    return *this;
  }
  double WrittenWithout(double garbage) const { return bytes * std::max(0.0, 1 - garbage / data); }
};

// The tables that a candidate starts from.
struct Source {
  int level;
  TableSpan tables;
  bool moves_down;
};

using Planner = std::function<std::optional<CompactionPlan>()>;

struct Candidate {
  PickReason reason;
  double gain = 0;
  double cost = 0;
  Planner plan{};  // Called only for the best.
  double fullness = 0;
  bool frees_local_space = false;
  double freed_bytes = 0;
};

class Picker {
 public:
  explicit Picker(const PickerInputs& inputs)
      : in_(inputs),
        rules_(inputs.rules),
        policy_(LayoutPolicyFor(inputs)),
        version_(inputs.version) {
    double garbage = 0;
    double all = 0;
    for (int level = 0; level <= version_.deepest_level(); ++level) {
      all += static_cast<double>(version_.bytes(level));
      for (const auto& table : version_.tables(level)) {
        garbage += GarbageIn(*table) + GarbageBelow(*table) + HistoryFreedBy(*table, true);
      }
    }
    for (const BlobFile& blob : version_.blob_files()) {
      all += static_cast<double>(blob.file->meta().bytes());
      garbage += GarbageIn(blob);
    }
    garbage_bytes_ = garbage;
    const auto room = static_cast<double>(policy_.room_bytes);
    is_space_scarce_ = garbage > std::min(all - garbage, room) *
                                     std::lerp(kGarbageUnderLoad, kGarbageAtRest, eagerness());
  }

  std::optional<Decision> Pick() {
    for (int level = in_.first_level; level <= in_.last_level; ++level) {
      OfferObsolete(level);
      level == 0 ? OfferLevel0() : OfferSortedLevel(level);
    }
    if (in_.last_level > 0 && policy_.has_stacks) {
      OfferStackStep();
    }
    // Settling tables drains blob files, which would be rewritten again and again meanwhile.
    const bool drains_blob_files =
        in_.last_level > 0 && OfferSettling() &&
        garbage_bytes_ < idleness() * static_cast<double>(in_.room_bytes);
    if (in_.last_level == kLevelCount - 1 && !drains_blob_files &&
        (is_space_scarce_ || is_disk_full() || eagerness() > 0)) {
      OfferBlobFiles();
    }
    if (rules_.must_free_space) {
      std::erase_if(candidates_, [this](const Candidate& each) { return !FreesEnough(each); });
    }
    std::vector<std::tuple<PickReason, bool, double, double, std::size_t>> ranks;
    ranks.reserve(candidates_.size());
    for (const Candidate& each : candidates_) {
      // A job that may not fit must not hold up one that would make room for it.
      const bool may_not_fit = each.reason == PickReason::kReclaim &&
                               each.cost > static_cast<double>(in_.available_bytes);
      ranks.emplace_back(each.reason, may_not_fit, -each.fullness,
                         -each.gain / std::max(each.cost, 1.0), ranks.size());
    }
    std::ranges::sort(ranks);
    for (const auto& rank : ranks) {
      const Candidate& best = candidates_[std::get<std::size_t>(rank)];
      std::optional<CompactionPlan> plan = best.plan();
      if (plan && MayRun(*plan)) {
        if (policy_.has_stacks) {
          FitToStacks(*plan, version_);
        }
        return Decision{best.reason, best.gain, best.cost, *std::move(plan)};
      }
    }
    return std::nullopt;
  }

 private:
  double idleness() const { return rules_.idleness(); }
  double eagerness() const { return policy_.eagerness; }
  bool is_disk_full() const { return in_.room_bytes == 0; }
  bool FreesEnough(const Candidate& candidate) const {
    constexpr double kFreedBytesMin = 256 << 10;  // Less is not worth the syncs.
    return candidate.reason == PickReason::kObsolete ||
           (is_disk_full() && candidate.frees_local_space) ||
           candidate.freed_bytes >= std::max(candidate.cost, kFreedBytesMin);
  }
  bool IsAllowed(const PlanBounds& bounds) const {
    return bounds.level >= in_.first_level && bounds.level <= in_.last_level &&
           std::ranges::none_of(in_.running,
                                [&](const auto& other) { return bounds.ConflictsWith(other); });
  }
  bool MayRun(const CompactionPlan& plan) const {
    return (plan.kind == PlanKind::kBlobRewrite || IsAllowed(plan.bounds())) &&
           (rules_.cold_inputs != ColdInputs::kAvoided || !ReadsColdFile(plan, version_));
  }
  const TableAccount& AccountOf(const TableFile& table) const {
    const auto found = in_.accounts.find(table.meta().name.number);
    return found == in_.accounts.end() ? no_account_ : found->second;
  }
  double GarbageIn(const TableFile& table) const {
    return rules_.is_minimal ? AccountOf(table).expired : AccountOf(table).garbage;
  }
  double LiveBytesIn(const BlobFile& blob) const {
    return static_cast<double>(in_.blob_accounts != nullptr ? LiveBytesOf(blob, *in_.blob_accounts)
                                                            : blob.live_bytes());
  }
  double GarbageIn(const BlobFile& blob) const {
    return static_cast<double>(blob.file->meta().bytes()) - LiveBytesIn(blob);
  }
  double GarbageBelow(const TableFile& table) const {
    const TableAccount& account = AccountOf(table);
    const double replacements =
        (1 - eagerness()) * policy_.overwritten_margin * static_cast<double>(table.data_bytes());
    return rules_.is_minimal ? 0
                             : account.deleted + std::max(0.0, account.overwritten - replacements);
  }
  double HistoryFreedBy(const TableFile& table, bool moves_down) const {
    const TableAccount& account = AccountOf(table);
    return account.history + (moves_down ? account.history_below : 0);
  }

  // Operands fold where they meet their value, or where nothing lies below them.
  double OperandGain(const TableFile& table, bool moves_down) const {
    const TableAccount& account = AccountOf(table);
    const bool folds = rules_.may_fold_operands && (moves_down || account.is_bottommost);
    return folds ? eagerness() * kOperandPrice * account.operand_bytes : 0;
  }

  // Offers a compaction for what it frees. Only a rewrite applies range tombstones and the filter,
  // and a table of a sorted level may move down without one.
  void OfferGain(const Source& source, const Mass& mass, Planner plan) {
    Candidate candidate{.reason = PickReason::kReclaim, .plan = std::move(plan)};
    const bool is_rewritten = source.level == 0 || !source.moves_down;
    // A separated value is only handed on to the collection of blob files, which may wait.
    const double price = (mass.weight - mass.saved) / mass.data;
    const double history_price = kLiveBytesPerHistoryByte * mass.bytes / mass.data;
    double freed = 0;
    double history = 0;
    double range_tombstones = 0;
    double tombstone_bytes = 0;
    bool is_aged = false;
    for (const auto& table : source.tables) {
      const TableAccount& account = AccountOf(*table);
      const TableProperties& about = table->meta().properties;
      freed += GarbageIn(*table) + (source.moves_down ? GarbageBelow(*table) : 0);
      history += HistoryFreedBy(*table, source.moves_down);
      range_tombstones += is_rewritten ? static_cast<double>(account.range_tombstones) : 0;
      tombstone_bytes += source.moves_down ? account.tombstone_bytes : 0;
      is_aged = is_aged || (is_rewritten && account.is_aged);
      candidate.gain += OperandGain(*table, source.moves_down);
      if (source.moves_down && !rules_.is_minimal &&
          AreTombstonesDense(about.tombstone_count, about.entry_count)) {
        candidate.gain += kSkippedPrice * (account.tombstone_bytes + price * account.deleted);
      }
    }
    // The samples may have missed what a tombstone deletes.
    candidate.frees_local_space =
        mass.cold == 0 && freed + history + range_tombstones + tombstone_bytes > 0;
    candidate.freed_bytes = freed + history;
    candidate.cost = mass.WrittenWithout(freed + history);
    candidate.cost += history > 0 ? 0 : kDownloadPrice * mass.cold;  // The quota cannot wait.
    candidate.gain +=
        (is_space_scarce_ ? (freed + history) * kScarceSpacePrice
                          : freed * price + history * history_price) +
        (is_aged && rules_.may_filter ? candidate.cost + 1 : 0) +
        (in_.has_range_debt ? 1 : idleness()) * range_tombstones * kRangeTombstoneGain;
    if (in_.has_range_debt && range_tombstones > 0) {
      candidate.reason = PickReason::kRangeDebt;
      candidates_.push_back(std::move(candidate));
    } else {
      Offer(std::move(candidate));
    }
  }

  void Offer(Candidate candidate) {
    if ((is_disk_full() && candidate.frees_local_space) ||
        (rules_.may_reclaim && candidate.gain > 0 && candidate.gain >= candidate.cost)) {
      candidates_.push_back(std::move(candidate));
    }
  }

  // Adds the levels beyond the next that the tables must pass to reach what they hide.
  Mass WithDeeperLevels(Mass mass, int level, TableSpan tables) const {
    int depth = 0;
    for (const auto& table : tables) {
      depth = std::max(depth, AccountOf(*table).depth);
    }
    for (level += 2; level <= depth; ++level) {
      mass.Add(OverlapIn(version_, level, RangeOf(tables)));
    }
    return mass;
  }

  // Returns the tables of the next level in which none of `tables` has a key, and adds the others.
  TableList SplitTargets(int level, TableSpan tables, Mass& mass) const {
    TableList left_out;
    const TableSpan targets = OverlapIn(version_, level + 1, RangeOf(tables));
    for (const auto& target : targets) {
      const KeyRange range = RangeOf(TableSpan(&target, 1));
      const bool is_touched = std::ranges::any_of(tables, [&](const auto& table) {
        return range.Overlaps(table->meta()) &&
               std::ranges::count(AccountOf(*table).untouched, target->meta().name.number) == 0;
      });
      if (is_touched || target->meta().weight() < in_.limits.small_table_bytes) {
        mass.Add({&target, 1});
      } else {
        left_out.push_back(target);
      }
    }
    return left_out;
  }

  void OfferObsolete(int level) {
    TableList tables = version_.tables(level);
    std::erase_if(tables, [this](const auto& table) { return !AccountOf(*table).is_obsolete; });
    if (!tables.empty()) {
      const CompactionPlan plan{
          .kind = PlanKind::kDeleteOnly, .inputs = {{level, tables}}, .target_level = level};
      candidates_.push_back({.reason = PickReason::kObsolete,
                             .gain = Mass().Add(tables).data,
                             .plan = [plan] { return std::optional(plan); }});
    }
  }

  void OfferLevel0() {
    if (LoadOfLevel0(version_).tables == 0) {
      return;
    }
    const bool is_full = Fullness(version_, 0, in_.limits) >= 1;
    const double settling_gain = kSettlingPrice * WeightDueToSettle(version_.tables(0));
    if (!policy_.awaits_reason_to_move_isolated || is_full || idleness() > 0 || settling_gain > 0) {
      OfferIsolated();
    }
    // On a full disk, the newer tables may have the deletes that free space.
    const TableList unfinished = is_disk_full() ? TableList() : UnfinishedInLevel0(version_);
    TableList tables = MovableTables(version_, 0);
    std::erase_if(tables, [&unfinished](const auto& table) {
      return !unfinished.empty() && std::ranges::count(unfinished, table) == 0;
    });
    const Mass own = Mass().Add(tables);
    Mass mass = own;
    const auto plan = [this, unfinished, left_out = SplitTargets(0, tables, mass)] {
      return Level0Waits(version_, in_.limits) ? std::nullopt
             : unfinished.empty()              ? PlanLevel(version_, 0, left_out)
                                               : PlanDown(version_, 0, unfinished, left_out);
    };
    const bool is_small = own.weight < 4 * static_cast<double>(in_.limits.small_table_bytes);
    const double gain = own.weight * (is_small ? kSmallLevel0Price : kLevel0Price);
    const double cost = mass.bytes + mass.saved;  // Dense tables take no less time.
    const Level0Verdict verdict = JudgeLevel0(in_, {.weight = own.weight,
                                                    .target_weight = mass.weight - own.weight,
                                                    .is_worth_moving = gain >= cost,
                                                    .is_unfinished = !unfinished.empty()});
    if (verdict.moves_down()) {
      const bool only_finishes = verdict.reason == Level0Verdict::Reason::kUnfinished;
      candidates_.push_back(
          {only_finishes ? PickReason::kUnfinished : PickReason::kLevel0Full, gain, cost, plan});
    } else if (const std::size_t count = verdict.combined_tables; count > 0) {
      OfferNewest(count, PickReason::kSmallRuns, FilesSavedBy(count));
    }
    if (is_full && rules_.cold_inputs == ColdInputs::kAvoided) {
      if (const std::size_t count = LocalRunsToCombine(in_); count > 0) {
        OfferNewest(count, PickReason::kLevel0Full, 0);
      }
    }
    if (tables.empty()) {
      return;
    }
    OfferGain({0, tables, true}, WithDeeperLevels(mass, 0, tables), plan);
    const std::uint64_t debt = DebtBelowLevel0(version_, version_.bytes(0), in_.limits);
    // The new data is likely to shrink as its targets have.
    const double shrinks =
        (is_small ? kSmallLevel0Price : kLevel0Price) * own.data * mass.saved / cost;
    const double scan_gain = rules_.have_scans_paid ? kScannedLevel0Price * own.weight : 0;
    Offer({PickReason::kReclaim,
           std::max({eagerness() * (gain + shrinks), settling_gain, scan_gain}),
           cost + static_cast<double>(debt), plan});
  }

  double WeightDueToSettle(TableSpan tables) const {
    std::uint64_t weight = 0;
    for (const auto& table : tables) {
      weight +=
          policy_.settles && MaySettle(*table, in_.dense_bytes_min) ? table->meta().weight() : 0;
    }
    return static_cast<double>(weight);
  }

  void OfferStackStep() {
    const auto is_allowed = [this](const PlanBounds& bounds) { return IsAllowed(bounds); };
    candidates_.push_back({.reason = PickReason::kLevelFull, .plan = [this, is_allowed] {
                             return PlanStackStep(version_, in_.limits, is_allowed);
                           }});
  }

  // As after a sequential fill.
  void OfferIsolated() {
    const TableList& level0 = version_.tables(0);
    TableList tables = WithoutDamaged(level0);
    std::erase_if(tables, [&](const auto& table) {
      const KeyRange range = RangeOf(TableSpan(&table, 1));
      const auto overlaps = [&range](const auto& other) { return range.Overlaps(other->meta()); };
      for (int level = 1; level <= policy_.isolated_down_to; ++level) {
        if (!OverlapIn(version_, level, range).empty()) {
          return true;
        }
      }
      return std::ranges::count_if(level0, overlaps) > 1;
    });
    if (!tables.empty()) {
      const CompactionPlan plan{
          .kind = PlanKind::kTrivialMove, .inputs = {{0, tables}}, .target_level = 1};
      candidates_.push_back({.reason = PickReason::kIsolated,
                             .gain = Mass().Add(tables).weight,
                             .plan = [plan] { return std::optional(plan); }});
    }
  }

  // Combines the newest tables of level 0.
  void OfferNewest(std::size_t count, PickReason reason, double gain) {
    const TableSpan tables = TableSpan(version_.tables(0)).first(count);
    candidates_.push_back({reason, gain, Mass().Add(tables).bytes,
                           [this, tables] { return PlanInPlace(version_, 0, tables); }});
  }

  double FilesSavedBy(std::size_t tables) const {
    return static_cast<double>((tables - 1) * in_.limits.small_table_bytes);
  }

  void OfferSortedLevel(int level) {
    const TableSpan all = version_.tables(level);
    const Obstacles obstacles(version_, level);
    auto staying = static_cast<double>(version_.quick_bytes(level));
    for (const PlanBounds& job : in_.running) {
      staying -= job.level == level ? static_cast<double>(job.leaving_bytes) : 0;
    }
    const double fullness =
        policy_.has_stacks
            ? 0
            : staying / static_cast<double>(TargetBytes(version_, level, in_.limits));
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (IsDamaged(*all[i])) {
        continue;
      }
      const TableSpan table = all.subspan(i, 1);
      const Mass own = Mass().Add(table);
      const auto in_place = [=, this] { return PlanInPlace(version_, level, table); };
      OfferGain({level, table, false}, own, in_place);
      if (all[i]->meta().is_narrowed() && !IsBelowUnfinished(version_, level, table)) {
        candidates_.push_back({PickReason::kUnfinished, 0, own.bytes, in_place});
      }
      if (!rules_.is_minimal && level >= policy_.combines_neighbours_from &&
          i + kNeighbours <= all.size() && own.weight < FilesSavedBy(kNeighbours)) {
        OfferNeighbours(level, all.subspan(i, kNeighbours));
      }
      const TableAccount& account = AccountOf(*all[i]);
      if (level + 1 == kLevelCount || obstacles.Keeps(*all[i]) ||
          (fullness <= 1 && account.is_bottommost)) {
        continue;
      }
      Mass mass = own;
      const auto plan = [=, this, left_out = SplitTargets(level, table, mass)] {
        return PlanDown(version_, level, table, left_out);
      };
      if (fullness > 1) {
        candidates_.push_back({PickReason::kLevelFull, own.bytes, mass.bytes, plan, fullness});
      }
      if (GarbageBelow(*all[i]) + account.history_below + account.tombstone_bytes +
              account.operand_bytes >
          0) {
        OfferGain({level, table, true}, WithDeeperLevels(mass, level, table), plan);
      }
    }
  }

  // No table may outweigh the others, or it would be rewritten for each small newcomer.
  void OfferNeighbours(int level, TableSpan tables) {
    const Mass mass = Mass().Add(tables);
    std::uint64_t entries = 0;
    for (const auto& table : tables) {
      entries += table->meta().properties.entry_count;
      if (IsDamaged(*table) || 2 * static_cast<double>(table->meta().weight()) > mass.weight ||
          entries > in_.table_entries_max) {
        return;
      }
    }
    Offer({PickReason::kReclaim, FilesSavedBy(tables.size()),
           mass.weight + kDownloadPrice * mass.cold,
           [=, this] { return PlanInPlace(version_, level, tables); }});
  }

  bool MaySettle(const TableFile& file, std::uint64_t bytes_min) const {
    return file.meta().name.number < rules_.settles_below && IsUnsettled(file, bytes_min) &&
           !IsColdInput(file) && file.meta().bytes() <= in_.room_bytes / 4;
  }

  // Returns the first tables that may settle together, which are of one keyspace.
  TableSpan SettlingRunOf(TableSpan tables) const {
    std::size_t count = 0;
    std::uint64_t weight = 0;
    std::uint64_t entries = 0;
    for (; count < tables.size() && MaySettle(*tables[count], 0); ++count) {
      const TableMeta& table = tables[count]->meta();
      weight += table.weight();
      entries += table.properties.entry_count;
      if (count > 0 &&
          (weight > std::min({kSettlingWeightMax, in_.room_bytes / 4,
                              DiskShares(in_.limits.local_bytes_max).uninstalled_bytes()}) ||
           entries > in_.table_entries_max ||
           !AreInOneKeyspace(tables[0]->meta().smallest_key(), table.largest_key()))) {
        break;
      }
    }
    return tables.first(count);
  }

  std::optional<CompactionPlan> PlanSettling(int level) const {
    for (TableSpan rest = version_.tables(level); !rest.empty();) {
      const TableSpan run = SettlingRunOf(rest);
      if (UncompressedBytesIn(run) >= std::max<std::uint64_t>(in_.dense_bytes_min, 1)) {
        return PlanInPlace(version_, level, run);
      }
      rest = rest.subspan(std::max<std::size_t>(run.size(), 1));
    }
    return std::nullopt;
  }

  // Offers the deepest tables that may settle, or else a blob file. Returns whether there are such
  // tables with separated values.
  bool OfferSettling() {
    if (!policy_.settles) {
      return false;
    }
    const auto offer = [this](std::uint64_t uncompressed_bytes, CompactionPlan plan) {
      plan.settling = Settling::kOnly;
      if (in_.running.empty() && in_.blob_files_in_rewrite.empty()) {
        candidates_.push_back({.reason = PickReason::kUnsettled,
                               .cost = static_cast<double>(uncompressed_bytes),
                               .plan = [plan] { return std::optional(plan); }});
      }
    };
    for (int level = version_.deepest_level(); level > 0; --level) {
      if (const std::optional<CompactionPlan> plan = PlanSettling(level)) {
        offer(UncompressedBytesIn(plan->inputs.front().tables), *plan);
        return !plan->referenced_blob_files().empty();
      }
    }
    std::optional<std::unordered_set<BlobFileId>> pinned;
    for (const BlobFile& blob : version_.blob_files()) {
      if (MaySettle(*blob.file, in_.dense_bytes_min) &&
          !(pinned ? *pinned : pinned.emplace(PinnedBlobFiles())).contains(blob.id)) {
        offer(blob.file->meta().uncompressed_bytes(),
              {.kind = PlanKind::kBlobRewrite, .blob_file = blob.id});
        break;
      }
    }
    return false;
  }

  // A damaged table may reference any part of a blob file.
  std::unordered_set<BlobFileId> PinnedBlobFiles() const {
    std::unordered_set<BlobFileId> pinned(in_.blob_files_in_rewrite.begin(),
                                          in_.blob_files_in_rewrite.end());
    for (int level = 0; level <= version_.deepest_level(); ++level) {
      for (const auto& table : version_.tables(level)) {
        if (IsDamaged(*table)) {
          for (const BlobUse& use : table->meta().properties.blob_uses) {
            pinned.insert(use.file);
          }
        }
      }
    }
    return pinned;
  }

  void OfferBlobFiles() {
    const std::unordered_set<BlobFileId> pinned = PinnedBlobFiles();
    for (const BlobFile& blob : version_.blob_files()) {
      const bool is_due = is_space_scarce_ || is_disk_full() ||
                          eagerness() * GarbageIn(blob) >= kDrainedBlobGarbage * LiveBytesIn(blob);
      if (is_due && !IsDamaged(*blob.file) && !pinned.contains(blob.id)) {
        const auto plan = [id = blob.id] {
          return CompactionPlan{.kind = PlanKind::kBlobRewrite, .blob_file = id};
        };
        Offer({.reason = PickReason::kReclaim,
               .gain = (is_space_scarce_ ? kScarceSpacePrice : 1) * GarbageIn(blob),
               .cost = LiveBytesIn(blob) + kDownloadPrice * Mass().Add({&blob.file, 1}).cold,
               .plan = plan,
               .frees_local_space = GarbageIn(blob) > 0 && !IsColdInput(*blob.file),
               .freed_bytes = GarbageIn(blob)});
      }
    }
  }

  const PickerInputs& in_;
  const PickRules& rules_;
  const LayoutPolicy policy_;
  const Version& version_;
  const TableAccount no_account_{};
  double garbage_bytes_ = 0;
  bool is_space_scarce_ = false;
  std::vector<Candidate> candidates_;
};

}  // namespace

std::optional<Decision> PickCompaction(const PickerInputs& inputs) { return Picker(inputs).Pick(); }

bool AreTombstonesDense(std::uint64_t tombstones, std::uint64_t entries) {
  return tombstones >= 4'096 && 3 * tombstones >= entries;
}

}  // namespace firn
