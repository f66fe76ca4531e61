FROM python:3.12
RUN pip install --no-cache-dir --root-user-action=ignore 'mlflow>=3.10,<4'
