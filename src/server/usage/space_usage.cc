// SPDX-License-Identifier: Apache-2.0
#include "server/usage/space_usage.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "db/engine.h"
#include "db/write/change_log.h"
#include "db/write/keyspaces.h"
#include "etcd/rows.h"
#include "format/keyspace.h"
#include "replica/types/command.h"
#include "server/usage/prefix_tree.h"

namespace firn::server {
namespace {

// The samples of one area, with the keys that its users see.
struct AreaSamples {
  std::vector<KeySample> named;
  SampleWeight total;
};

// An area and, for a keyspace, its number.
using AreaId = std::pair<Area, std::uint32_t>;
using Areas = std::map<AreaId, AreaSamples>;

Space Rounded(const SampleWeight& weight) {
  const auto round = [](double value) { return static_cast<std::uint64_t>(std::llround(value)); };
  return {round(weight.bytes), round(weight.old_bytes), round(weight.keys)};
}

ScanBounds BoundsOfPrefix(std::string prefix) {
  return BoundsOf({.prefix = std::move(prefix)}).value();
}

// etcd's kinds of rows are sampled apart: the key rows are small, but they count the keys.
Result<std::vector<ScanBounds>> RangesOf(Engine& engine, const SpaceQuery& query) {
  if (!query.keyspace.empty()) {
    FIRN_TRY_ASSIGN(const std::vector<std::string> names, engine.keyspaces().Names());
    if (!std::ranges::binary_search(names, query.keyspace)) {  // Open would create it.
      return Error{ErrorCode::kNotFound,
                   "keyspace \"" + Printable(query.keyspace) + "\" does not exist"};
    }
    FIRN_TRY_ASSIGN(const auto keyspace, engine.keyspaces().Open(query.keyspace));
    return std::vector{BoundsOfPrefix(keyspace->prefix + query.prefix)};
  }
  std::vector<ScanBounds> ranges;
  if (!query.only_etcd && !(query.is_node && query.prefix.starts_with(kReservedPrefix))) {
    ScanBounds& keys = ranges.emplace_back(BoundsOfPrefix(query.prefix));
    if (query.is_node && !keys.upper) {
      keys.upper = kReservedPrefix;
    }
  }
  if (query.is_node && !query.only_keys) {
    const ScanBounds key_rows = BoundsOfPrefix(etcd::KeyRowName(query.prefix));
    ranges.push_back(key_rows);
    if (query.prefix.empty()) {
      ranges.push_back({.lower = std::string(kReservedPrefix), .upper = key_rows.lower});
      ranges.push_back({.lower = *key_rows.upper, .upper = std::nullopt});
    } else {
      ranges.push_back(BoundsOfPrefix(etcd::ValueRowName(query.prefix)));
    }
  }
  return ranges;
}

void AddNamed(KeySample sample, std::size_t stored_prefix_bytes, AreaSamples& area) {
  area.total.Add(sample.weight);
  sample.key.erase(0, stored_prefix_bytes);
  area.named.push_back(std::move(sample));
}

// These rows are not user keys.
void AddInternal(const KeySample& sample, Areas& areas) {
  areas[{Area::kOther, 0}].total.Add(
      {.bytes = sample.weight.bytes, .old_bytes = sample.weight.old_bytes});
}

void AddToItsArea(KeySample sample, bool is_node, Areas& areas) {
  static const std::string key_rows = etcd::KeyRowName("");
  static const std::string value_rows = etcd::ValueRowName("");
  static const std::string history_rows = etcd::HistoryRowName(0).substr(0, key_rows.size());
  const std::string_view key = sample.key;
  if (!is_node && IsKeyspaceKey(key)) {
    const std::uint32_t number = NumberOf(key);
    return number == 0 || number == kChangesNumber
               ? AddInternal(sample, areas)
               : AddNamed(std::move(sample), kKeyspacePrefixBytes,
                          areas[{Area::kKeyspace, number}]);
  }
  if (!is_node || !key.starts_with(kReservedPrefix)) {
    return AddNamed(std::move(sample), 0, areas[{Area::kKeys, 0}]);
  }
  const double bytes = sample.weight.bytes;
  if (key.starts_with(key_rows) || key.starts_with(value_rows)) {
    sample.weight.keys = key.starts_with(key_rows) ? sample.weight.keys : 0;
    AddNamed(std::move(sample), key_rows.size(), areas[{Area::kEtcd, 0}]);
  } else if (key.starts_with(history_rows)) {
    areas[{Area::kEtcd, 0}].total.Add({.bytes = bytes, .old_bytes = bytes});
  } else {
    AddInternal(sample, areas);
  }
}

AreaSpace DescribeArea(Area area, AreaSamples& samples, const SpaceQuery& query) {
  // Hidden keys must not steer the choice of prefixes, which would reveal their names.
  std::erase_if(samples.named, [&query](const KeySample& sample) {
    return query.may_read && !query.may_read(sample.key);
  });
  std::ranges::sort(samples.named, {}, &KeySample::key);
  std::vector<WeightedKey> keys;
  keys.reserve(samples.named.size());
  for (const KeySample& sample : samples.named) {
    keys.push_back({sample.key, sample.weight.bytes, sample.weight.unseen_bytes});
  }
  AreaSpace space{.area = area, .total = Rounded(samples.total)};
  space.other = space.total;
  for (ChosenPrefix& chosen : ChoosePrefixes(keys, {.prefix = query.prefix,
                                                    .depth = query.depth,
                                                    .separators = query.separators,
                                                    .limit = query.limit,
                                                    .may_read = query.may_read})) {
    SampleWeight sum;
    for (std::size_t i = chosen.begin; i < chosen.end; ++i) {
      sum.Add(samples.named[i].weight);
    }
    const Space own = Rounded(sum);
    if (chosen.depth == 1) {
      for (const auto field : {&Space::bytes, &Space::old_bytes, &Space::keys}) {
        space.other.*field -= std::min(space.other.*field, own.*field);
      }
    }
    space.prefixes.push_back({std::move(chosen.prefix), chosen.depth, own});
  }
  return space;
}

// A keyspace without a name was dropped.
Result<std::vector<AreaSpace>> DescribeAreas(Engine& engine, Areas& areas,
                                             const SpaceQuery& query) {
  std::vector<Areas::value_type*> largest_first;
  for (Areas::value_type& area : areas) {
    largest_first.push_back(&area);
  }
  std::ranges::sort(largest_first, {}, [](const auto* area) {
    return std::pair(-area->second.total.bytes, area->first);
  });
  const bool is_whole = query.prefix.empty() && !query.only_keys && !query.only_etcd;
  std::vector<AreaSpace> described;
  SampleWeight other;
  std::size_t keyspaces_left = query.limit;
  for (Areas::value_type* each : largest_first) {
    const auto [area, number] = each->first;
    std::string name = query.keyspace;
    if (area == Area::kKeyspace && is_whole && name.empty() && keyspaces_left > 0) {
      FIRN_TRY_ASSIGN(name, engine.keyspaces().NameOf(number));
      --keyspaces_left;
    }
    if (area == Area::kOther || (area == Area::kKeyspace && name.empty())) {
      other.Add(each->second.total);
    } else {
      described.push_back(DescribeArea(area, each->second, query));
      described.back().keyspace = std::move(name);
    }
  }
  if (is_whole && other.bytes > 0) {
    described.push_back({.area = Area::kOther, .total = Rounded(other), .other = Rounded(other)});
  }
  return described;
}

}  // namespace

Result<std::vector<AreaSpace>> MeasureSpace(Engine& engine, const SpaceQuery& query) {
  FIRN_TRY_ASSIGN(const std::vector<ScanBounds> ranges, RangesOf(engine, query));
  Areas areas;
  for (const ScanBounds& range : ranges) {
    FIRN_TRY_ASSIGN(std::vector<KeySample> samples, SampleKeys(engine, range, query.budget));
    for (KeySample& sample : samples) {
      AddToItsArea(std::move(sample), query.is_node, areas);
    }
  }
  return DescribeAreas(engine, areas, query);
}

}  // namespace firn::server
