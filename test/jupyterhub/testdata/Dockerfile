# The stand-ins for the hub's and the notebook's images. Their containers mount TOOLS.
FROM busybox
ARG TOOLS
ADD libc.tar /
COPY python /opt/python
RUN mkdir -p /usr/bin /home/jovyan /tmp && ln -sf /bin/env /usr/bin/env && printf '#!/bin/sh\n' >/bin/pip && chmod +x /bin/pip
ENV TOOLS=$TOOLS PATH=/bin:$TOOLS/bin:/opt/python/bin PYTHONPATH=/opt/python HOME=/home/jovyan
WORKDIR /home/jovyan
CMD ["jupyterhub-singleuser", "--allow-root"]
