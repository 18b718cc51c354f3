/* A second program in the guard's executable: subreapers that track every process an OCF agent starts. */
#pragma once

/* argv: --keep CGROUP PROGRAM [ARGUMENT…]. Returns the exit code. */
int keep_program(char **argv);
