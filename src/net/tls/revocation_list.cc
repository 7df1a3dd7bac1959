// SPDX-License-Identifier: Apache-2.0
#include "net/tls/revocation_list.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <climits>
#include <map>
#include <utility>

#include "base/mutex.h"
#include "env/text_file.h"

namespace firn::net {

std::shared_ptr<const RevocationList> RevocationList::Read(const std::string& path) {
  // Never destroyed: OpenSSL may be cleaned up first.
  static auto& parsed = *new std::map<std::string, std::shared_ptr<const RevocationList>>();
  static Mutex mutex;
  Result<std::string> bytes = ReadTextFile(path);
  if (!bytes || bytes->size() > INT_MAX) {
    return nullptr;
  }
  const MutexLock lock(mutex);
  std::shared_ptr<const RevocationList>& list = parsed[path];
  if (list == nullptr || list->bytes_ != *bytes) {
    list.reset(new RevocationList(*std::move(bytes)));
  }
  return list->lists_.empty() ? nullptr : list;
}

RevocationList::RevocationList(std::string bytes) : bytes_(std::move(bytes)) {
  const auto open = [this] {
    return openssl::Bio(BIO_new_mem_buf(bytes_.data(), static_cast<int>(bytes_.size())));
  };
  const openssl::Bio text = open();
  while (X509_CRL* list = PEM_read_bio_X509_CRL(text.get(), nullptr, nullptr, nullptr)) {
    lists_.emplace_back(list);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    lists_.clear();
  }
  if (lists_.empty()) {
    lists_.emplace_back(d2i_X509_CRL_bio(open().get(), nullptr));
    std::erase(lists_, nullptr);
  }
  ERR_clear_error();
}

bool RevocationList::Revokes(X509& certificate) const {
  return std::ranges::any_of(lists_, [&certificate](const Crl& list) {
    return X509_CRL_get0_by_cert(list.get(), nullptr, &certificate) == 1;
  });
}

}  // namespace firn::net
