// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/openssl_exit.h"

#ifndef FIRN_WITHOUT_OPENSSL
#include <openssl/crypto.h>
// On Linux, a program that does not encrypt may link libfirn_s3.a without -lcrypto. The loader then
// finds this function among the dependencies of libcurl.
#pragma weak OPENSSL_init_crypto
#endif

namespace firn::encryption {

// This loads no configuration and no algorithm, so the program can still choose those.
bool KeepOpenSslDuringExit() {
#ifdef FIRN_WITHOUT_OPENSSL
  return false;
#elif defined(OPENSSL_INIT_NO_ATEXIT)
  return &OPENSSL_init_crypto != nullptr &&
         OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr) == 1;
#else
  return true;  // BoringSSL and LibreSSL have no exit handler.
#endif
}

}  // namespace firn::encryption
