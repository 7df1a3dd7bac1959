// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/eviction_plan.h"

#include <algorithm>
#include <tuple>

namespace firn {
namespace {

using TableFacts = EvictionFacts::Table;

// The cache keeps a chunk by appending it again once it is in the older half. So it needs twice the
// size of a hot set. With only the same size, about a fifth of the reads would miss.
std::uint64_t CacheBytesFor(const RecentReads& reads) { return 2 * reads.twice_bytes; }

std::uint64_t BodyBytes(const TableFacts& table) { return table.bytes - table.tail_bytes; }

// Whether the table's hot chunks would take more space in the cache than the whole table does.
bool IsHot(const TableFacts& table) { return CacheBytesFor(table.reads) > BodyBytes(table); }

double Fraction(std::uint64_t part, std::uint64_t whole) {
  return whole > 0 ? static_cast<double>(part) / static_cast<double>(whole) : 0;
}

// Whether the table's space would serve more reads as a part of the cache.
//
// This compares two chances of a read: that of a chunk of the table, and that of a cold chunk which
// has already been read twice. The second chance is halved, because a cached chunk takes twice the
// space. Uniform reads also hit some chunks twice, but seldom hit those a third time. So they do
// not trade tables for cache, which would gain nothing.
bool IsWorthLessThanCache(const TableFacts& table, const RecentReads& cold_reads) {
  return !table.is_new && BodyBytes(table) > 0 &&
         Fraction(table.reads.once_bytes, BodyBytes(table)) <
             Fraction(cold_reads.thrice_bytes, cold_reads.twice_bytes) / 2;
}

// Hot tables go last. Otherwise blob files and deep levels go first, because compactions read them
// least often. Within a level, the least recently read table goes first.
std::vector<std::size_t> InEvictionOrder(const std::vector<TableFacts>& tables) {
  std::vector<std::size_t> order;
  for (std::size_t index = 0; index < tables.size(); ++index) {
    if (tables[index].is_evictable) {
      order.push_back(index);
    }
  }
  std::ranges::sort(order, {}, [&tables](std::size_t index) {
    const TableFacts& table = tables[index];
    return std::tuple(IsHot(table), -table.depth, table.last_read, index);
  });
  return order;
}

// How much of the limit to keep free for the cache.
//
// An evicted table does not return, so the cache gets space only a little ahead of filling it. That
// also rules out thrashing: no decision here is ever reversed, and none starts a download. While
// the store fails, the cache cannot grow, and an evicted table could not be read at all.
std::uint64_t CacheClaim(const EvictionFacts& facts, const RecentReads& cold_reads) {
  return facts.is_store_failing
             ? 0
             : std::min(CacheBytesFor(cold_reads), facts.cache_bytes + facts.limit / 16);
}

// Reads are counted in whole chunks, but a table may be smaller than one.
void AddReads(RecentReads& sum, const TableFacts& table) {
  sum.once_bytes += std::min(table.reads.once_bytes, BodyBytes(table));
  sum.twice_bytes += std::min(table.reads.twice_bytes, BodyBytes(table));
  sum.thrice_bytes += std::min(table.reads.thrice_bytes, BodyBytes(table));
}

}  // namespace

std::vector<Eviction> PlanEvictions(const EvictionFacts& facts) {
  std::uint64_t evictable_bytes = 0;
  RecentReads cold_reads;
  for (const TableFacts& table : facts.tables) {
    evictable_bytes += table.is_evictable ? table.bytes : 0;
    if (table.is_cold) {
      AddReads(cold_reads, table);
    }
  }
  // The WAL and the reserve alone may exceed a limit of 1 MiB. Evicting the last few bytes of
  // tables would not help then, and would make a nearly empty database depend on its archive.
  if (evictable_bytes <= facts.limit / 64) {
    return {};
  }
  std::vector<Eviction> plan;
  std::uint64_t local_bytes = facts.local_bytes;
  for (const std::size_t index : InEvictionOrder(facts.tables)) {
    const TableFacts& table = facts.tables[index];
    if (local_bytes > EvictionThreshold(facts.limit)) {
      plan.push_back({index, Eviction::Reason::kLimit});
    } else if (local_bytes + CacheClaim(facts, cold_reads) > facts.limit &&
               IsWorthLessThanCache(table, cold_reads)) {
      plan.push_back({index, Eviction::Reason::kCache});
    } else {
      continue;
    }
    local_bytes -= std::min(local_bytes, BodyBytes(table));
    AddReads(cold_reads, table);
  }
  return plan;
}

}  // namespace firn
