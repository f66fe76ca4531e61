import os

import jax
import numpy

jax.distributed.initialize(num_processes=int(os.environ["NNODES"]), process_id=int(os.environ["NODE_RANK"]))
total = jax.pmap(lambda x: jax.lax.psum(x, "all"), axis_name="all")(numpy.array([jax.process_index() + 1]))
print("sum", numpy.asarray(total.addressable_data(0)).item())
