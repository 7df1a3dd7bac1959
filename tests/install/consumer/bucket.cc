// SPDX-License-Identifier: Apache-2.0
// A program of an outside project that uses libfirn_s3. It makes no request.
#include <firn/s3.h>

#include <iostream>

int main() {
  const auto store =
      firn::OpenObjectStore("s3://bucket/app?endpoint=http://127.0.0.1&anonymous=true");
  std::cout << store.value()->Url() << "\n";
}
