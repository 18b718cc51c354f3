/* Handover of all state from a running guard to its replacement. */
#pragma once

enum predecessor { PREDECESSOR_NONE, PREDECESSOR_SAME /* of this build */, PREDECESSOR_OTHER };

/* Connects to the running guard of the state directory, which is the working directory. */
enum predecessor predecessor_find(void);
/* Imports the old guard's state and kills it. On failure, exits and leaves the old guard running. */
void take_over(void);
