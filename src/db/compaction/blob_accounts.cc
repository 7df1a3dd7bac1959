// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/blob_accounts.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/compaction/blob_rewrite.h"
#include "db/version/damage.h"
#include "db/version/local_read_scope.h"

namespace firn {
namespace {

BlobAccount BlobAccountOf(const BlobFile& blob, const BlobAccounts& accounts) {
  const TableMeta& meta = blob.file->meta();
  const auto found = accounts.find(meta.name.number);
  return found != accounts.end() ? found->second
                                 : BlobAccount{meta.properties.value_bytes, meta.bytes()};
}

// The error is at most the bytes that have died since, and at most what compression has saved.
bool MayBeFarOff(const BlobFile& blob, const BlobAccount& account) {
  constexpr std::uint64_t kFileBytesPerError = 32;
  return account.referenced_bytes > std::max(blob.referenced_bytes, account.live_bytes) +
                                        blob.file->meta().bytes() / kFileBytesPerError;
}

Result<std::uint64_t> MeasureLiveBytes(const Version& version, const BlobFile& blob) {
  const LocalReadScope local;
  FIRN_TRY_ASSIGN(const TableSections sections, blob.file->ReadSections());
  FIRN_TRY_ASSIGN(const std::vector<std::uint32_t> ordinals, ReadLiveOrdinals(version, blob.id));
  return BytesAfterRewrite(sections, ordinals);
}

}  // namespace

std::uint64_t LiveBytesOf(const BlobFile& blob, const BlobAccounts& accounts) {
  const BlobAccount account = BlobAccountOf(blob, accounts);
  if (blob.referenced_bytes >= account.referenced_bytes) {
    return account.live_bytes;
  }
  const double share =
      static_cast<double>(blob.referenced_bytes) / static_cast<double>(account.referenced_bytes);
  return static_cast<std::uint64_t>(share * static_cast<double>(account.live_bytes));
}

bool UpdateBlobAccounts(const Version& version, BlobAccounts& accounts) {
  constexpr int kFilesPerUpdate = 8;
  int reads_left = kFilesPerUpdate;
  BlobAccounts before = std::exchange(accounts, {});
  for (const BlobFile& blob : version.blob_files()) {
    const TableNumber number = blob.file->meta().name.number;
    if (MayBeFarOff(blob, BlobAccountOf(blob, before)) && !IsDamaged(*blob.file) &&
        --reads_left >= 0) {
      accounts[number] = {blob.referenced_bytes,
                          MeasureLiveBytes(version, blob).value_or(LiveBytesOf(blob, before))};
    } else {
      accounts.insert(before.extract(number));
    }
  }
  return reads_left >= 0;
}

}  // namespace firn
