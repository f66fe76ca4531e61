services:
  mlflow:
    # The README builds this image from the Dockerfile.
    image: ${COMPOSE_PROJECT_NAME}
    # MLflow refuses requests for any name that --allowed-hosts lacks.
    command: >
      mlflow server --host 0.0.0.0 --port 5000 --workers 1
      --allowed-hosts mlflow:5000,localhost:*,127.0.0.1:*
      --backend-store-uri sqlite:////data/mlflow.db --artifacts-destination /data/artifacts
    environment:
      # Tracking needs none of the processes for MLflow's own background jobs.
      MLFLOW_SERVER_ENABLE_JOB_EXECUTION: "false"
    volumes: ["data:/data"]
    restart: unless-stopped
    healthcheck:
      test: [CMD, python, -c, "import urllib.request; urllib.request.urlopen('http://localhost:5000/health')"]
      interval: 10s
      start_period: 5m

volumes:
  data:
