// SPDX-License-Identifier: Apache-2.0
#include "server/usage/space_usage.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "db/engine.h"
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
    FIRN_TRY_ASSIGN(const StoreLayout layout, ReadStoreLayout(engine, query.is_node));
    for (const auto& [number, name] : layout.keyspaces) {
      if (name == query.keyspace) {
        return std::vector{BoundsOfPrefix(KeyspacePrefix(number) + query.prefix)};
      }
    }
    return Error{ErrorCode::kNotFound,
                 "keyspace \"" + Printable(query.keyspace) + "\" does not exist"};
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

void AddToItsArea(KeySample sample, const StoreLayout& layout, Areas& areas) {
  static const std::string key_rows = etcd::KeyRowName("");
  static const std::string history_rows = etcd::HistoryRowName(0).substr(0, key_rows.size());
  if (layout.is_node && sample.key.starts_with(history_rows)) {
    const double bytes = sample.weight.bytes;
    return areas[{Area::kEtcd, 0}].total.Add({.bytes = bytes, .old_bytes = bytes});
  }
  const RowArea row = layout.AreaOf(sample.key);
  if (!row.key || (row.area == Area::kEtcd && !sample.key.starts_with(key_rows))) {
    sample.weight.keys = 0;
  }
  AreaSamples& area = areas[{row.area, row.keyspace}];
  area.total.Add(sample.weight);
  if (row.key) {
    sample.key.erase(0, sample.key.size() - row.key->size());
    area.named.push_back(std::move(sample));
  }
}

AreaSpace DescribeArea(Area area, const std::string& keyspace, AreaSamples& samples,
                       const SpaceQuery& query) {
  const auto may_read = [&](std::string_view prefix) {
    return !query.may_read || query.may_read(keyspace, prefix);
  };
  // Hidden keys must not steer the choice of prefixes, which would reveal their names.
  std::erase_if(samples.named, [&](const KeySample& sample) { return !may_read(sample.key); });
  std::ranges::sort(samples.named, {}, &KeySample::key);
  std::vector<WeightedKey> keys;
  keys.reserve(samples.named.size());
  for (const KeySample& sample : samples.named) {
    keys.push_back({sample.key, sample.weight.bytes, sample.weight.unseen_bytes});
  }
  AreaSpace space{.area = area, .keyspace = keyspace, .total = Rounded(samples.total)};
  space.other = space.total;
  for (ChosenPrefix& chosen : ChoosePrefixes(keys, {.prefix = query.prefix,
                                                    .depth = query.depth,
                                                    .separators = query.separators,
                                                    .limit = query.limit,
                                                    .may_read = may_read})) {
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

bool ListsKeyspace(const SpaceQuery& query, const std::string& name) {
  const bool is_selected = query.keyspace.empty()
                               ? query.prefix.empty() && (query.is_node || !query.only_keys)
                               : name == query.keyspace;
  return is_selected && !name.empty() && (!query.may_list || query.may_list(name));
}

std::vector<AreaSpace> DescribeAreas(const StoreLayout& layout, Areas& areas,
                                     const SpaceQuery& query) {
  std::vector<Areas::value_type*> largest_first;
  for (Areas::value_type& area : areas) {
    largest_first.push_back(&area);
  }
  std::ranges::sort(largest_first, {}, [](const auto* area) {
    return std::pair(-area->second.total.bytes, area->first);
  });
  const bool is_whole =
      query.keyspace.empty() && query.prefix.empty() && !query.only_keys && !query.only_etcd;
  std::vector<AreaSpace> described;
  SampleWeight other;
  std::size_t keyspaces_left = query.limit;
  for (Areas::value_type* each : largest_first) {
    const auto [area, number] = each->first;
    const std::string name = layout.NameOf(number);
    bool is_listed = area != Area::kOther && (area != Area::kChanges || is_whole);
    if (area == Area::kKeyspace) {
      is_listed = keyspaces_left > 0 && ListsKeyspace(query, name);
      keyspaces_left -= is_listed ? 1 : 0;
    }
    if (is_listed) {
      described.push_back(DescribeArea(area, name, each->second, query));
    } else {
      other.Add(each->second.total);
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
  const UnixTime now = query.now.value_or(engine.UnixNow());
  std::vector<KeySample> all;
  for (const ScanBounds& range : ranges) {
    FIRN_TRY_ASSIGN(std::vector<KeySample> samples, SampleKeys(engine, range, query.budget, now));
    std::ranges::move(samples, std::back_inserter(all));
  }
  // Read last, or the keys of a new first keyspace would pass for ordinary ones.
  StoreLayout layout{.is_node = query.is_node};
  if (std::ranges::any_of(all, IsKeyspaceKey, &KeySample::key)) {
    FIRN_TRY_ASSIGN(layout, ReadStoreLayout(engine, query.is_node));
  }
  Areas areas;
  for (KeySample& sample : all) {
    AddToItsArea(std::move(sample), layout, areas);
  }
  return DescribeAreas(layout, areas, query);
}

}  // namespace firn::server
