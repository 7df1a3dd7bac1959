/* SPDX-License-Identifier: Apache-2.0 */
/* A C program of an outside project. Its argument is a directory or a URL. */
#include <firn/c.h>
#include <stdio.h>
#include <stdlib.h>

static void Check(firn_error* error) {
  if (error != NULL) {
    fprintf(stderr, "%s\n", firn_error_text(error));
    exit(1);
  }
}

int main(int argc, char** argv) {
  firn_database* database = NULL;
  firn_value* value = NULL;
  if (argc != 2) {
    return 2;
  }
  Check(firn_open(argv[1], NULL, &database));
  Check(firn_put(database, "user:1", 6, "Alice", 5, NULL));
  Check(firn_get(database, "user:1", 6, NULL, &value));
  printf("user:1=%.*s\n", (int)firn_value_size(value), firn_value_data(value));
  firn_value_free(value);
  firn_database_free(database);
  return 0;
}
