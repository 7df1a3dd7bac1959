// SPDX-License-Identifier: Apache-2.0
#include "sstable/phrase_registry.h"

#include <utility>

#include "sstable/block_cache.h"
#include "sstable/phrase_table.h"

namespace firn {

struct PhraseRegistry::Charged {
  Charged(const PhraseList& phrases, std::shared_ptr<BlockCache> payer)
      : table(phrases), cache(std::move(payer)) {}
  ~Charged() {
    cache->phrases().memory_bytes_ -= table.memory_bytes();
    cache->RemoveResident(table.memory_bytes());
  }

  PhraseTable table;
  const std::shared_ptr<BlockCache> cache;
};

// A list that contradicts the shared table has a forged or colliding id, and gets its own.
std::shared_ptr<const PhraseTable> PhraseRegistry::Share(const PhraseList& phrases,
                                                         const std::shared_ptr<BlockCache>& cache) {
  PhraseRegistry& registry = cache->phrases();
  std::shared_ptr<Charged> shared;
  std::size_t added = 0;
  {
    MutexLock lock(registry.mutex_);
    std::erase_if(registry.tables_, [](const auto& entry) { return entry.second.expired(); });
    std::weak_ptr<Charged>& known = registry.tables_[phrases.id];
    shared = known.lock();
    std::size_t before = shared != nullptr ? shared->table.memory_bytes() : 0;
    if (shared == nullptr || !shared->table.Merge(phrases)) {
      known = shared = std::make_shared<Charged>(phrases, cache);
      before = 0;
    }
    added = shared->table.memory_bytes() - before;
  }
  cache->AddResident(added);
  registry.memory_bytes_ += added;
  return {shared, &shared->table};
}

}  // namespace firn
